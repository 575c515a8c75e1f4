# Chronograf's forms for receivers. See `Form` in forms.rs.
# $URL, $LINES and $MAIL_PORT lead to the fake receivers.

- section: alerta
  set: {environment: lab, origin: kap, token: s3cret, token-prefix: Key, url: '$URL'}
  heard: [/alert, Key s3cret, '"environment":"lab"', '"origin":"kap"']
  handler: .alerta().resource('r').event('e').environment('lab').group('g').value('v').origin('kap').services().correlated()

- section: bigpanda
  set: {url: '$URL', token: s3cret, app-key: shop, insecure-skip-verify: false}
  heard: [Bearer s3cret, '"app_key":"shop"']
  handler: .bigPanda().appKey('shop').primaryProperty('host').secondaryProperty('check')

# The forms of Opsgenie and Telegram have no URL.
- section: opsgenie
  set: {api-key: s3cret, teams: [ops], recipients: []}
  heard: ['"apiKey":"s3cret"', '"teams":["ops"]']
  shown: {recipients: null}
  handler: .opsGenie().teams('ops').recipients()

- section: opsgenie2
  set: {api-key: s3cret, teams: [], recipients: [ann], recovery_action: close}
  heard: [GenieKey s3cret, '"username":"ann"']
  shown: {teams: null}
  handler: .opsGenie2().teams().recipients('ann')

- section: pagerduty
  set: {service-key: s3cret, url: '$URL'}
  heard: ['"service_key":"s3cret"']
  handler: .pagerDuty()

- section: pagerduty2
  set: {routing-key: s3cret, url: '$URL'}
  heard: ['"routing_key":"s3cret"']
  handler: .pagerDuty2()

- section: pushover
  set: {token: s3cret, url: '$URL', user-key: ann}
  heard: [token=s3cret, user=ann]
  handler: .pushover().device('phone').title('t').uRL('http://wiki.example').uRLTitle('wiki').sound('bike')

- section: sensu
  set: {source: shop, addr: '$LINES'}
  heard: ['"source":"shop"']
  handler: .sensu().source('shop').handlers()

- section: servicenow
  set: {url: '$URL', source: shop, username: ann, password: s3cret}
  heard: [Basic YW5uOnMzY3JldA==, '"source":"shop"']
  handler: .serviceNow().source('shop').node('n').type('t').resource('r').metricName('m').messageKey('k')

- section: slack
  set: {url: '$URL', channel: '#ops'}
  test: {workspace: '', channel: '#ops'}
  heard: ['"channel":"#ops"']
  handler: .slack().channel('#ops').username('kap').iconEmoji(':fire:')

# The port is a string. The field of the password holds the `false` that the API has shown.
- section: smtp
  set: {host: 127.0.0.1, port: '$MAIL_PORT', from: kap@example.com, to: [ann@example.com], username: '', password: 'false'}
  shown: {port: $MAIL_PORT, password: false}
  heard: ['MAIL FROM:<kap@example.com>', 'RCPT TO:<ann@example.com>']
  handler: .email().to('ann@example.com').to('bob@example.com')

- section: talk
  set: {url: '$URL', author_name: kap}
  heard: ['"authorName":"kap"']
  handler: .talk()

- section: teams
  set: {channel-url: '$URL/channel'}
  heard: [/channel, MessageCard]
  handler: .teams()

- section: telegram
  set: {chat-id: '-42', disable-notification: true, disable-web-page-preview: false, parse-mode: HTML, token: s3cret}
  heard: [/bots3cret/sendMessage, '"chat_id":"-42"', '"parse_mode":"HTML"', '"disable_notification":true']
  handler: .telegram().chatId('-42').parseMode('HTML').disableWebPagePreview().disableNotification()

- section: victorops
  set: {api-key: s3cret, routing-key: ops, url: '$URL'}
  heard: [/s3cret/ops]
  handler: .victorOps().routingKey('ops')

- section: zenoss
  set:
    url: $URL
    username: ann
    password: s3cret
    action: Router
    method: add
    type: rpc
    tid: 7
    collector: shop
    severity-map: {ok: Clear, info: Info, warning: Warning, critical: Error}
  heard: [Basic YW5uOnMzY3JldA==, '"action":"Router"', '"method":"add"', '"tid":7', '"collector":"shop"', '"severity":"Error"']
  handler: .zenoss().action('Router').method('add').type('rpc').tid(7).device('d').component('c').eventClassKey('k').eventClass('/App')
