# is not the name of a namespace
watchNamespaces: [team-*]
