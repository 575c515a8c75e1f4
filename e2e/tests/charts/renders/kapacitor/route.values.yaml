# The gateway removes the path.
externalUrl: https://tools.example.com:8443/kapacitor/
httpRoute: {enabled: true, parentRefs: [{name: public, namespace: gateways}], labels: {team: ops}, annotations: {a: b}}
