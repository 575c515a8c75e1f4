# The members' HTTP API asks for a login, and Prometheus has one.
http: {authEnabled: true, usersSecretRef: {name: people}}
loginSecret: prometheus-login
podMonitor: {enabled: true}
