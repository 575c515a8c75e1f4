# The kinds of rules that Chronograf's builder makes. See `Rule` in rules.rs.

# The first one is also used to try the handlers.
- name: above
  points: [load=50 10, load=95 20]
  value: 95
  parts:
    TYPE: threshold
    GROUP_BY: '[]'
    ID: name
    WHERE: isPresent("load")
    VARS: |
      var crit = 90
    TRIGGER: |2
          |eval(lambda: "load")
              .as('value')

      var trigger = data
          |alert()
              .crit(lambda: "value" > crit)

- name: outside
  points: [load=90i 60, load=100i 70, load=50i 120]
  value: 95
  parts:
    TYPE: threshold
    GROUP_BY: "['host']"
    ID: name + '-{{.Group}}'
    WHERE: ("host" == 'a' OR "host" == 'b') AND isPresent("load")
    VARS: |
      var period = 1m

      var every = 30s

      var lower = -10

      var upper = 90.5
    TRIGGER: |2
          |window()
              .period(period)
              .every(every)
              .align()
          |mean('load')
              .as('value')

      var trigger = data
          |alert()
              .crit(lambda: "value" < lower OR "value" > upper)

- name: change
  points: [load=20i 60, load=50i 120, load=50i 180]
  value: 30
  parts:
    TYPE: relative
    GROUP_BY: "['host']"
    ID: name + '-{{.Group}}'
    WHERE: ("host" != 'b' AND "host" != 'c') AND isPresent("load")
    VARS: |
      var shift = 1m

      var crit = 10
    TRIGGER: |2
          |eval(lambda: "load")
              .as('value')

      var past = data
          |shift(shift)

      var current = data

      var trigger = past
          |join(current)
              .as('past', 'current')
          |eval(lambda: float("current.value" - "past.value"))
              .keep()
              .as('value')
          |alert()
              .crit(lambda: "value" >= crit)

- name: percent
  points: [load=20 60, load=50 120, load=50 180]
  value: 150
  parts:
    TYPE: relative
    GROUP_BY: "['host']"
    ID: name + '-{{.Group}}'
    WHERE: isPresent("load")
    VARS: |
      var shift = 1m

      var crit = 100
    TRIGGER: |2
          |eval(lambda: "load")
              .as('value')

      var past = data
          |shift(shift)

      var current = data

      var trigger = past
          |join(current)
              .as('past', 'current')
          |eval(lambda: abs(float("current.value" - "past.value")) / float("past.value") * 100.0)
              .keep()
              .as('value')
          |alert()
              .crit(lambda: "value" > crit)

- name: silent
  points: [load=1 10]
  value: 0
  parts:
    TYPE: deadman
    GROUP_BY: "['host']"
    ID: name + '-{{.Group}}'
    WHERE: 'TRUE'
    VARS: |
      var period = 1s

      var threshold = 0.0
    TRIGGER: |2

      var trigger = data
          |deadman(threshold, period)
    RENAME: |2
          |eval(lambda: "emitted")
              .as('value')
              .keep('value', messageField, durationField)
