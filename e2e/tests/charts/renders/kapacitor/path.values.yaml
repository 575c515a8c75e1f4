# The ingress controller passes the path on unchanged.
externalUrl: https://tools.example.com/kapacitor
ingress: {enabled: true}
