id: self
topic: kapacitor
kind: smtp
options: {to: [ops@example.com]}
notify: {group-by: []}
