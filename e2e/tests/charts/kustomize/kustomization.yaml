# Each name that Kustomize must change begins with `old-`.
namespace: ns
namePrefix: new-
configurations: [../../../../release/kustomize-references.yaml]
resources: [resources.yaml]
secretGenerator: [{name: old-secret, literals: [url=a]}]
configMapGenerator: [{name: old-map, literals: [a=a]}]
