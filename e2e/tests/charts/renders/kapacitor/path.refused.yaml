# cannot remove the path /kapacitor
externalUrl: https://tools.example.com/kapacitor/
ingress: {enabled: true}
