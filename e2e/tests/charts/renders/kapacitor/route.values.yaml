# The gateway passes the path on unchanged.
externalUrl: https://tools.example.com:8443/kapacitor/
httpRoute: {enabled: true, parentRefs: [{name: public, namespace: gateways}], labels: {team: ops}, annotations: {a: b}}
