# take their host from externalUrl
ingress: {enabled: true}
