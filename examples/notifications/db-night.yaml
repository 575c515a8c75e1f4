id: db-night
topic: alerts
kind: pagerduty2
match: '"team" == ''db'' AND level() == CRITICAL'
notify:
  group-by: [switch]
  except: ['Mon-Fri 09:00-18:00 Europe/Berlin']
