# handler.existingSecret must name a Secret
handler: {enabled: true}
