load:
  templates:
    threshold.tick: |
      var level float
      stream|from().measurement('cpu')|alert().crit(lambda: "usage" > level).topic('cpu')
  tasks:
    cpu.yaml: |
      template-id: threshold
      dbrps: ["telegraf.autogen"]
      vars: {level: {type: float, value: 90}}
  handlers:
    pager.yaml: |
      {topic: cpu, id: pager, kind: post, options: {url: "http://pager/"}}
  inhibitions:
    outage.yaml: |
      {source: [alertname=host-down], target: [alertname=cpu], equal: [host]}
  existing:
    - {name: more-tasks, kind: tasks}
