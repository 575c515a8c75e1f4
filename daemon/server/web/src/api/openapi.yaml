# e2e/tests/processes/openapi.rs compares this file with the routes, and runs its examples.
openapi: 3.0.3
info:
  title: Kapacitor
  version: v1
  description: |
    The HTTP API that every member serves. It extends the Kapacitor 1.8 API, and you can send
    requests to any member of a cluster. Future releases may add fields to responses.

    `x-permission` gives what an operation requires: a named permission, `admin` access, `any`
    permission, a `subscription` token, or `nothing`. `ping` and `metrics` are open to everyone by
    default, and otherwise mean `any` and `read`. By default, only unauthenticated requests from the
    member's own host have the `read`, `silence` and `write_points` permissions.
servers: [{url: 'http://localhost:9092'}]
security: [{token: []}, {password: []}, {}]

tags:
  - {name: alerts, description: 'What is firing, what was sent, and why.'}
  - {name: silences, description: 'Silences and acknowledgements, shared by all members.'}
  - {name: tasks, description: 'Rules and their templates, shared by all members.'}
  - name: topics
    description: Topics, their event states and their handlers, shared by all members.
  - name: points
    description: Line protocol writes. If some lines are invalid, the status is 400, but the valid lines are accepted.
  - name: alertmanager
    description: A subset of Alertmanager's API, with its formats and its meaning of matchers, for amtool and Grafana.
  - {name: cluster, description: Members and their problems.}
  - {name: member, description: The member that serves the request.}
  - name: config
    description: The receiver and InfluxDB sections of kapacitor.conf. Changes apply immediately and persist across restarts.
  - {name: users, description: 'Users and the write token, shared by all members.'}
  - name: recordings
    description: Recordings and replays run in the background on a single member. Replays send real alerts.
  - name: managed
    description: Definitions managed by a controller, such as the Kubernetes operator.

paths:
  /kapacitor/v1/alerts:
    get:
      operationId: listAlerts
      tags: [alerts]
      summary: List firing and pending alerts
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/matchers'}
        - {$ref: '#/components/parameters/topicPattern'}
        - {$ref: '#/components/parameters/taskPattern'}
        - {$ref: '#/components/parameters/alertPattern'}
        - {$ref: '#/components/parameters/tagPattern'}
        - {$ref: '#/components/parameters/level'}
        - name: state
          in: query
          description: Defaults to every state except recovered.
          schema: {$ref: '#/components/schemas/AlertState'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AlertList'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: endAlerts
      tags: [alerts]
      summary: End alerts and send their recoveries
      description: Requires at least one parameter. Tasks also forget the matching groups, even if no alert has fired.
      x-permission: api
      parameters:
        - {$ref: '#/components/parameters/matchers'}
        - {$ref: '#/components/parameters/topicPattern'}
        - {$ref: '#/components/parameters/taskPattern'}
        - {$ref: '#/components/parameters/alertPattern'}
        - {$ref: '#/components/parameters/tagPattern'}
        - {$ref: '#/components/parameters/level'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/EndedAlerts'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/history:
    get:
      operationId: getHistory
      tags: [alerts]
      summary: List past alerts and their deliveries
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/matchers'}
        - {$ref: '#/components/parameters/topicPattern'}
        - {$ref: '#/components/parameters/taskPattern'}
        - {$ref: '#/components/parameters/alertPattern'}
        - {$ref: '#/components/parameters/tagPattern'}
        - {$ref: '#/components/parameters/level'}
        - name: since
          in: query
          description: An RFC 3339 timestamp, or a duration before now. Defaults to 24h.
          schema: {type: string}
          example: 2h
        - name: until
          in: query
          description: An RFC 3339 timestamp, or a duration before now.
          schema: {type: string}
          example: 0s
        - name: limit
          in: query
          description: The maximum number of records, keeping the newest. Defaults to 1000, up to a maximum of 5000.
          schema: {type: integer, format: int64}
          example: 100
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/History'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/incident:
    get:
      operationId: getIncident
      tags: [alerts]
      summary: Get an incident and its timeline
      description: Without the api permission, the timeline doesn't say what a rule edit changed.
      x-permission: read
      parameters:
        - name: alert
          in: query
          required: true
          description: The ID of the alert.
          schema: {type: string}
          example: 'cpu:host=db1'
        - {name: task, in: query, description: The alert's task. Required if several tasks have raised the ID., schema: {type: string}}
        - {name: topic, in: query, description: The alert's topic., schema: {type: string}}
        - name: rule
          in: query
          description: Tells apart the alerts of rules that have the same default ID, as in the web UI's links.
          schema: {type: string}
        - name: at
          in: query
          description: Selects the last incident that had begun by this RFC 3339 timestamp, or duration before now. Defaults to the latest incident.
          schema: {type: string}
        - {name: format, in: query, description: Defaults to json., schema: {type: string, enum: [json, markdown]}}
      responses:
        '200':
          description: OK
          content:
            application/json: {schema: {$ref: '#/components/schemas/Incident'}}
            text/markdown: {schema: {type: string}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/explain:
    get:
      operationId: explain
      tags: [alerts]
      summary: Explain why a task did or didn't send an alert
      description: Without the `api` permission, it only tells what happened to an existing alert and its notifications.
      x-permission: read
      parameters:
        - name: task
          in: query
          description: A task ID or, if there is no such task, an alert ID. Required unless `alert` is set, or the matchers select one task or one current alert.
          schema: {type: string}
          example: cpu-high
        - name: alert
          in: query
          description: An alert ID, as an alternative to `match` and `tag`. The alert may have ended, or may never have fired.
          schema: {type: string}
        - name: match
          in: query
          description: Matchers that select the series, such as `host=db* team!=web`.
          schema: {type: array, items: {type: string}}
        - name: tag
          in: query
          description: One matcher for a tag each. The value may contain spaces and commas.
          schema: {type: array, items: {type: string}}
          example: [host=db1]
        - name: wait
          in: query
          description: How long to wait for data, up to 90s.
          schema: {type: string}
          example: 0s
        - name: at
          in: query
          description: An RFC 3339 timestamp, or a duration before now. The data for that time is replayed from InfluxDB.
          schema: {type: string}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Explanation'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/silences:
    get:
      operationId: listSilences
      tags: [silences]
      summary: List silences, including those that ended in the last day
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/SilenceList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createSilence
      tags: [silences]
      summary: Create a silence
      x-permission: silence
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewSilence'}
            example: {match: ['host=~db[0-9]+'], end: '2100-01-01T00:00:00Z', comment: maintenance}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Silence'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/silences/{silence}:
    parameters: [{$ref: '#/components/parameters/silence'}]
    patch:
      operationId: editSilence
      tags: [silences]
      summary: Extend or edit a silence that has not ended
      description: If the silence has started, changing its selector, `begin` or `during` ends it, and the response contains a new silence.
      x-permission: silence
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SilenceEdit'}
            example: {end: '2100-01-02T00:00:00Z'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Silence'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: endSilence
      tags: [silences]
      summary: End a silence now
      x-permission: silence
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/acknowledgements:
    get:
      operationId: listAcknowledgements
      tags: [silences]
      summary: List acknowledgements
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AcknowledgementList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: acknowledge
      tags: [silences]
      summary: Acknowledge matching alerts, to stop reminders and escalation
      description: An alert that is already acknowledged keeps its author and comment. An acknowledgement applies to all alerts with the same ID.
      x-permission: silence
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewAcknowledgement'}
            example: {task: cpu-high, comment: looking into it}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AcknowledgementList'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: withdrawAcknowledgements
      tags: [silences]
      summary: Unacknowledge matching alerts
      x-permission: silence
      parameters:
        - {$ref: '#/components/parameters/matchers'}
        - {$ref: '#/components/parameters/topicPattern'}
        - {$ref: '#/components/parameters/taskPattern'}
        - {$ref: '#/components/parameters/alertPattern'}
        - {$ref: '#/components/parameters/tagPattern'}
        - {$ref: '#/components/parameters/level'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/WithdrawnAcknowledgements'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/inhibitions:
    get:
      operationId: listInhibitions
      tags: [silences]
      summary: List inhibition rules
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/pattern'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/InhibitionList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/inhibitions/{inhibition}:
    parameters: [{name: inhibition, in: path, required: true, schema: {type: string}, example: outage}]
    delete:
      operationId: deleteInhibition
      tags: [silences]
      summary: Delete an inhibition rule
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/apply:
    post:
      operationId: applyFolder
      tags: [tasks]
      summary: Apply a directory of tasks, templates, handlers, inhibition rules and silences
      description: If any file is invalid, nothing changes. The set's silences that have no file end, even without `prune`.
      x-permission: api
      parameters: [{$ref: '#/components/parameters/dryRun'}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Folder'}
            example:
              files:
                inhibitions/outage.yaml: '{source: [alertname=NodeDown], target: [severity=warning], equal: [host]}'
                tasks/hourly.tick: |
                  dbrp "telegraf"."autogen"
                  batch|query('SELECT mean(usage_idle) FROM telegraf.autogen.cpu').period(1h).every(1h)|log()
              set: rules
              compare: true
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Applied'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/tasks:
    get:
      operationId: listTasks
      tags: [tasks]
      summary: List tasks
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/pattern'}
        - {$ref: '#/components/parameters/fields'}
        - {$ref: '#/components/parameters/offset'}
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/scriptFormat'}
        - {$ref: '#/components/parameters/dotView'}
        - {$ref: '#/components/parameters/memory'}
        - {$ref: '#/components/parameters/arrivals'}
        - {$ref: '#/components/parameters/usage'}
        - {$ref: '#/components/parameters/health'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TaskList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createTask
      tags: [tasks]
      summary: Create a task
      description: New tasks are disabled by default.
      x-permission: api
      parameters: [{$ref: '#/components/parameters/dryRun'}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TaskChange'}
            example:
              id: cpu-high
              template-id: threshold
              dbrps: [{db: telegraf, rp: autogen}]
              vars: {idle: 5}
              status: enabled
      responses:
        '200':
          description: OK
          headers: {X-Kapacitor-Note: {$ref: '#/components/headers/Note'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Task'}}}
        '204': {description: The dry run found no errors}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/tasks/{task}:
    parameters: [{$ref: '#/components/parameters/task'}]
    get:
      operationId: getTask
      tags: [tasks]
      summary: Get a task
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/scriptFormat'}
        - {$ref: '#/components/parameters/dotView'}
        - {$ref: '#/components/parameters/memory'}
        - {$ref: '#/components/parameters/arrivals'}
        - {$ref: '#/components/parameters/usage'}
        - {$ref: '#/components/parameters/health'}
        - name: replay-id
          in: query
          description: Return the task as it runs in this replay.
          schema: {type: string}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Task'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateTask
      tags: [tasks]
      summary: Update, enable or disable a task
      description: A new script takes effect after the task is disabled and re-enabled.
      x-permission: api
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/TaskChange'}, example: {status: disabled}}
      responses:
        '200':
          description: OK
          headers: {X-Kapacitor-Note: {$ref: '#/components/headers/Note'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Task'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteTask
      tags: [tasks]
      summary: Delete a task and end its alerts
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/tasks/{task}/reload:
    parameters: [{$ref: '#/components/parameters/task'}]
    post:
      operationId: reloadTask
      tags: [tasks]
      summary: Enable a task and restart it with empty state
      x-permission: api
      responses:
        '200':
          description: OK
          headers: {X-Kapacitor-Note: {$ref: '#/components/headers/Note'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Task'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/tasks/{task}/{output}:
    parameters: [{$ref: '#/components/parameters/task'}, {$ref: '#/components/parameters/output'}]
    get:
      operationId: getTaskOutput
      tags: [tasks]
      summary: Get the data from an httpOut node
      description: Also requires the `api` permission.
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TaskOutput'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/templates:
    get:
      operationId: listTemplates
      tags: [tasks]
      summary: List templates
      x-permission: api
      parameters:
        - {$ref: '#/components/parameters/pattern'}
        - {$ref: '#/components/parameters/fields'}
        - {$ref: '#/components/parameters/offset'}
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/scriptFormat'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TemplateList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createTemplate
      tags: [tasks]
      summary: Create a template
      x-permission: api
      parameters: [{$ref: '#/components/parameters/dryRun'}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TemplateChange'}
            example:
              id: threshold
              script: |
                var idle = 10.0
                stream|from('cpu').groupBy('host')|httpOut('latest')
                    |alert().crit(lambda: "usage_idle" < idle).topic('alerts')
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Template'}}}
        '204': {description: The dry run found no errors}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/templates/{template}:
    parameters: [{$ref: '#/components/parameters/template'}]
    get:
      operationId: getTemplate
      tags: [tasks]
      summary: Get a template
      x-permission: api
      parameters: [{$ref: '#/components/parameters/scriptFormat'}]
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Template'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateTemplate
      tags: [tasks]
      summary: Update a template and its tasks
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TemplateChange'}
            example:
              script: |
                var idle = 20.0
                stream|from('cpu').groupBy('host')|httpOut('latest')
                    |alert().crit(lambda: "usage_idle" < idle).topic('alerts')
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Template'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteTemplate
      tags: [tasks]
      summary: Delete a template
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics:
    get:
      operationId: listTopics
      tags: [topics]
      summary: List topics
      x-permission: read
      parameters: [{$ref: '#/components/parameters/pattern'}, {$ref: '#/components/parameters/minLevel'}]
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TopicList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics/{topic}:
    parameters: [{$ref: '#/components/parameters/topic'}]
    get:
      operationId: getTopic
      tags: [topics]
      summary: Get a topic
      x-permission: read
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Topic'}}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteTopic
      tags: [topics]
      summary: Delete a topic's event states
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics/{topic}/events:
    parameters: [{$ref: '#/components/parameters/topic'}]
    get:
      operationId: listEvents
      tags: [topics]
      summary: List a topic's event states
      x-permission: read
      parameters: [{$ref: '#/components/parameters/minLevel'}]
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/EventList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics/{topic}/events/{event}:
    parameters: [{$ref: '#/components/parameters/topic'}, {$ref: '#/components/parameters/event'}]
    get:
      operationId: getEvent
      tags: [topics]
      summary: Get an event's state
      x-permission: read
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Event'}}}}
        default: {$ref: '#/components/responses/Error'}
    put:
      operationId: importEvent
      tags: [topics]
      summary: Import an event's state from another Kapacitor
      description: Doesn't overwrite a newer state, and doesn't send an alert.
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EventState'}
            example: {level: WARNING, time: '2020-01-01T00:00:00Z'}
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: endEvent
      tags: [topics]
      summary: End an alert and send its recovery
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics/{topic}/handlers:
    parameters: [{$ref: '#/components/parameters/topic'}]
    get:
      operationId: listHandlers
      tags: [topics]
      summary: List a topic's handlers
      x-permission: read
      parameters: [{$ref: '#/components/parameters/pattern'}]
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/HandlerList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createHandler
      tags: [topics]
      summary: Create a handler
      x-permission: api
      parameters: [{$ref: '#/components/parameters/dryRun'}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewHandler'}
            example: {id: hook, kind: post, options: {url: 'http://localhost:9/alerts'}}
      responses:
        '200':
          description: OK
          headers: {X-Kapacitor-Note: {$ref: '#/components/headers/Note'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Handler'}}}
        '204': {description: The dry run found no errors}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics/{topic}/handlers/{handler}:
    parameters: [{$ref: '#/components/parameters/topic'}, {$ref: '#/components/parameters/handler'}]
    get:
      operationId: getHandler
      tags: [topics]
      summary: Get a handler
      x-permission: api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Handler'}}}
        default: {$ref: '#/components/responses/Error'}
    put:
      operationId: replaceHandler
      tags: [topics]
      summary: Replace a handler
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewHandler'}
            example:
              id: hook
              kind: post
              options: {url: 'http://localhost:9/alerts'}
              notify: {group-by: [host], repeat: 4h}
      responses:
        '200':
          description: OK
          headers: {X-Kapacitor-Note: {$ref: '#/components/headers/Note'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Handler'}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: patchHandler
      tags: [topics]
      summary: Patch a handler that has no secrets
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, items: {$ref: '#/components/schemas/PatchOperation'}}
            example: [{op: replace, path: /match, value: [level=CRITICAL]}]
      responses:
        '200':
          description: OK
          headers: {X-Kapacitor-Note: {$ref: '#/components/headers/Note'}}
          content: {application/json: {schema: {$ref: '#/components/schemas/Handler'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteHandler
      tags: [topics]
      summary: Delete a handler
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/alerts/topics/{topic}/handler-tests/{handler}:
    parameters: [{$ref: '#/components/parameters/topic'}, {$ref: '#/components/parameters/handler'}]
    post:
      operationId: testHandler
      tags: [topics]
      summary: Send a test alert and its recovery
      x-permission: api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TestResult'}}}
        default: {$ref: '#/components/responses/Error'}

  /cluster/write:
    post:
      operationId: writeToCluster
      tags: [points]
      summary: Write to all members
      x-permission: write_points
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/rp'}
        - {$ref: '#/components/parameters/precision'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/write:
    post:
      operationId: write
      tags: [points]
      summary: Write to this member
      x-permission: write_points
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/rp'}
        - {$ref: '#/components/parameters/precision'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/TextError'}

  /write:
    post:
      operationId: writeV1
      tags: [points]
      summary: Write to this member with the InfluxDB 1 API
      x-permission: write_points
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/rp'}
        - {$ref: '#/components/parameters/precision'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/TextError'}

  /subscription/write:
    post:
      operationId: writeAsSubscription
      tags: [points]
      summary: Receive a write from an InfluxDB subscription
      description: Requires a subscription token or admin access.
      x-permission: subscription
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/rp'}
        - {$ref: '#/components/parameters/precision'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /topics/{topic}/api/v2/alerts:
    post:
      operationId: postAlertsToTopic
      tags: [alerts]
      summary: Send alerts from Prometheus to a topic
      description: The request is that of Alertmanager's API. If some alerts are invalid or exceed a limit, the others are still accepted.
      x-permission: write_points
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}, example: prometheus}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, items: {$ref: '#/components/schemas/PostedAlert'}}
            example: [{labels: {alertname: Watchdog, severity: none}}]
      responses:
        '200': {description: Done}
        default: {$ref: '#/components/responses/PostedAlertsError'}

  /api/v2/alerts:
    get:
      operationId: listAlertsV2
      tags: [alertmanager]
      summary: List firing alerts
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/labelFilter'}
        - {$ref: '#/components/parameters/receiverPattern'}
        - {name: active, in: query, schema: {type: boolean, default: true}}
        - {name: silenced, in: query, schema: {type: boolean, default: true}}
        - {name: inhibited, in: query, schema: {type: boolean, default: true}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/AlertV2'}}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
    post:
      operationId: postAlerts
      tags: [alerts]
      summary: Send alerts from Prometheus to the topic alerts
      description: The request is that of Alertmanager's API. If some alerts are invalid or exceed a limit, the others are still accepted.
      x-permission: write_points
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, items: {$ref: '#/components/schemas/PostedAlert'}}
            example: [{labels: {alertname: Watchdog, severity: none}}]
      responses:
        '200': {description: Done}
        default: {$ref: '#/components/responses/PostedAlertsError'}

  /api/v2/alerts/groups:
    get:
      operationId: listGroupsV2
      tags: [alertmanager]
      summary: List firing alerts by handler and group
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/labelFilter'}
        - {$ref: '#/components/parameters/receiverPattern'}
        - {name: active, in: query, schema: {type: boolean, default: true}}
        - {name: silenced, in: query, schema: {type: boolean, default: true}}
        - {name: inhibited, in: query, schema: {type: boolean, default: true}}
        - {name: muted, in: query, schema: {type: boolean, default: true}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/GroupV2'}}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}

  /api/v2/receivers:
    get:
      operationId: listReceiversV2
      tags: [alertmanager]
      summary: List handlers as TOPIC/ID
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/ReceiverV2'}}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}

  /api/v2/status:
    get:
      operationId: getStatusV2
      tags: [alertmanager]
      summary: Get the version and the members
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/StatusV2'}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}

  /api/v2/silences:
    get:
      operationId: listSilencesV2
      tags: [alertmanager]
      summary: List silences that have all of the given matchers
      x-permission: read
      parameters:
        - {$ref: '#/components/parameters/labelFilter'}
        - {name: active, in: query, schema: {type: boolean, default: true}}
        - {name: pending, in: query, schema: {type: boolean, default: true}}
        - {name: expired, in: query, schema: {type: boolean, default: true}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: array, items: {$ref: '#/components/schemas/SilenceV2'}}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
    post:
      operationId: saveSilenceV2
      tags: [alertmanager]
      summary: Create a silence, or edit the one with the given ID
      x-permission: silence
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SilenceV2'}
            example:
              matchers: [{name: host, value: db1, isRegex: false}]
              startsAt: '2099-01-01T00:00:00Z'
              endsAt: '2100-01-01T00:00:00Z'
              createdBy: ann
              comment: maintenance
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: object, required: [silenceID], properties: {silenceID: {type: string}}}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}

  /api/v2/silence/{silence}:
    parameters: [{$ref: '#/components/parameters/silence'}]
    get:
      operationId: getSilenceV2
      tags: [alertmanager]
      summary: Get a silence
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/SilenceV2'}}}
        default: {$ref: '#/components/responses/AlertmanagerError'}
    delete:
      operationId: expireSilenceV2
      tags: [alertmanager]
      summary: End a silence
      x-permission: silence
      responses:
        '200': {description: Done}
        default: {$ref: '#/components/responses/AlertmanagerError'}

  /api/v2/write:
    post:
      operationId: writeV2
      tags: [points]
      summary: Write to all members with the InfluxDB 2 API
      x-permission: write_points
      parameters:
        - name: bucket
          in: query
          required: true
          description: DATABASE or DATABASE/POLICY.
          schema: {type: string}
          example: telegraf
        - {$ref: '#/components/parameters/precisionV2'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /cluster/api/v2/write:
    post:
      operationId: writeToClusterV2
      tags: [points]
      summary: Alias for /api/v2/write
      x-permission: write_points
      parameters:
        - name: bucket
          in: query
          required: true
          description: DATABASE or DATABASE/POLICY.
          schema: {type: string}
          example: telegraf
        - {$ref: '#/components/parameters/precisionV2'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /api/v3/write_lp:
    post:
      operationId: writeV3
      tags: [points]
      summary: Write to all members with the InfluxDB 3 API
      x-permission: write_points
      parameters:
        - name: db
          in: query
          required: true
          description: DATABASE or DATABASE/POLICY.
          schema: {type: string}
          example: telegraf
        - {$ref: '#/components/parameters/precisionV2'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /cluster/api/v3/write_lp:
    post:
      operationId: writeToClusterV3
      tags: [points]
      summary: Alias for /api/v3/write_lp
      x-permission: write_points
      parameters:
        - name: db
          in: query
          required: true
          description: DATABASE or DATABASE/POLICY.
          schema: {type: string}
          example: telegraf
        - {$ref: '#/components/parameters/precisionV2'}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: cpu,host=db1 usage_idle=2.5
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /cluster/query:
    post:
      operationId: createDatabase
      tags: [points]
      summary: Accept and ignore a client's CREATE DATABASE
      x-permission: write_points
      parameters:
        - {name: q, in: query, required: true, schema: {type: string}, example: CREATE DATABASE telegraf}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/QueryResults'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/influxdb/query:
    get:
      operationId: queryInfluxdb
      tags: [points]
      summary: Query the member's InfluxDB
      x-permission: api
      parameters:
        - name: q
          in: query
          required: true
          description: SELECT, SHOW MEASUREMENTS, SHOW TAG KEYS or SHOW FIELD KEYS.
          schema: {type: string}
          example: SELECT * FROM telegraf.autogen.cpu WHERE time > now() - 1h
        - {name: cluster, in: query, description: 'The name of an [[influxdb]] section.', schema: {type: string}}
      responses:
        '200':
          description: One JSON object for each chunk, so `max-row-limit` doesn't truncate the result.
          content: {application/json: {schema: {$ref: '#/components/schemas/QueryResults'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/subscriptions:
    post:
      operationId: syncSubscriptions
      tags: [points]
      summary: Sync InfluxDB subscriptions now
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/problems:
    get:
      operationId: listProblems
      tags: [cluster]
      summary: List problems that prevent alerts from firing or being delivered
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ProblemList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/cluster:
    get:
      operationId: getCluster
      tags: [cluster]
      summary: Get the cluster's members, topics and tasks
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/cluster/check:
    get:
      operationId: checkCluster
      tags: [cluster]
      summary: Check connectivity to every port on the other members
      x-permission: read
      parameters:
        - name: member
          in: query
          description: The ID of the member that runs the check. Defaults to this member.
          schema: {type: string}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/MemberCheck'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/cluster/confirmation:
    post:
      operationId: confirm
      tags: [cluster]
      summary: Activate a member that was restored from a backup
      description: Returns 409 if the member isn't waiting for confirmation.
      x-permission: admin
      responses:
        '204': {description: Confirmed}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/cluster/invitation:
    post:
      operationId: invite
      tags: [cluster]
      summary: Create an invitation that lets a cluster add this member
      x-permission: admin
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Invitation'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/cluster/members:
    post:
      operationId: addMember
      tags: [cluster]
      summary: Add a member using its invitation
      x-permission: admin
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Invitation'}}}
      responses:
        '204': {description: Done}
        '502':
          description: The new member is unreachable or failed to join
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/cluster/members/{member}:
    parameters: [{$ref: '#/components/parameters/member'}]
    delete:
      operationId: removeMember
      tags: [cluster]
      summary: Remove a member by ID
      x-permission: admin
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/ping:
    get:
      operationId: ping
      tags: [member]
      summary: Check connectivity and credentials
      x-permission: ping
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/live:
    get:
      operationId: live
      tags: [member]
      summary: Check liveness
      x-permission: nothing
      security: []
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/ready:
    get:
      operationId: ready
      tags: [member]
      summary: Check readiness
      x-permission: nothing
      security: []
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Readiness'}}}
        '503':
          description: Not ready
          content: {application/json: {schema: {$ref: '#/components/schemas/Readiness'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/openapi.yaml:
    get:
      operationId: getDescription
      tags: [member]
      summary: Get this OpenAPI document
      x-permission: any
      responses:
        '200': {description: OK, content: {text/yaml: {}}}
        default: {$ref: '#/components/responses/Error'}

  /metrics:
    get:
      operationId: getMetrics
      tags: [member]
      summary: Get Prometheus metrics
      x-permission: metrics
      responses:
        '200': {description: OK, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/debug/vars:
    get:
      operationId: getStatistics
      tags: [member]
      summary: Get statistics in Kapacitor 1.8 format
      x-permission: read
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: object, additionalProperties: true}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/logs:
    get:
      operationId: followLog
      tags: [member]
      summary: Stream the log
      description: 'The response streams indefinitely. You can filter on any log field by passing it as a parameter. With `Accept: application/json`, each line is JSON.'
      x-permission: api
      parameters:
        - {name: task, in: query, schema: {type: string}}
        - {name: service, in: query, schema: {type: string}}
        - name: lvl
          in: query
          description: A log level. Append + to include higher levels.
          schema: {type: string}
      responses:
        '200': {description: OK, content: {application/logfmt: {schema: {type: string}}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/loglevel:
    post:
      operationId: setLogLevel
      tags: [member]
      summary: Set the log level until the next restart
      x-permission: api
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/LogLevel'}, example: {level: DEBUG}}
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/sideload/reload:
    post:
      operationId: reloadSideloads
      tags: [member]
      summary: Reload sideload sources
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/storage/backup:
    get:
      operationId: backUp
      tags: [member]
      summary: Download a backup, including secrets
      x-permission: admin
      responses:
        '200':
          description: OK
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/storage/restore:
    post:
      operationId: restore
      tags: [member]
      summary: Restore missing definitions from a backup
      x-permission: admin
      requestBody:
        required: true
        content: {application/octet-stream: {schema: {type: string, format: binary}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Restored'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/storage/stores:
    get:
      operationId: listStores
      tags: [member]
      summary: List stores
      x-permission: api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/StoreList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/storage/stores/{store}:
    parameters: [{$ref: '#/components/parameters/store'}]
    post:
      operationId: rebuildStore
      tags: [member]
      summary: Rebuild a store
      description: Only affects the recordings store, which is scanned for new files.
      x-permission: api
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/StoreAction'}, example: {action: rebuild}}
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/config:
    get:
      operationId: getConfig
      tags: [config]
      summary: Get all sections
      x-permission: config_api
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Config'}}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/config/{section}:
    parameters: [{$ref: '#/components/parameters/section'}]
    get:
      operationId: getSection
      tags: [config]
      summary: Get a section
      x-permission: config_api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ConfigSection'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: updateSection
      tags: [config]
      summary: Add or remove elements
      x-permission: config_api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SectionChange'}
            example: {add: {workspace: ops, default: false}}
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/config/{section}/{element}:
    parameters: [{$ref: '#/components/parameters/section'}, {$ref: '#/components/parameters/element'}]
    get:
      operationId: getElement
      tags: [config]
      summary: Get an element
      x-permission: config_api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ConfigElement'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: updateElement
      tags: [config]
      summary: Override options
      x-permission: config_api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ElementChange'}
            example: {set: {channel: '#alerts'}}
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/service-tests:
    get:
      operationId: listServiceTests
      tags: [config]
      summary: List the services that can be tested
      x-permission: api
      parameters: [{$ref: '#/components/parameters/pattern'}]
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ServiceTestList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/service-tests/{service}:
    parameters: [{$ref: '#/components/parameters/service'}]
    get:
      operationId: getServiceTest
      tags: [config]
      summary: Get the options for a service test
      x-permission: api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ServiceTest'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: testService
      tags: [config]
      summary: Test a service with its configured settings
      description: >-
        For `influxdb`, `cluster` names the connection, and the optional `database` is one that its
        credentials must be able to read.
      x-permission: api
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object, additionalProperties: true}, example: {cluster: ''}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/TestResult'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/users:
    get:
      operationId: listUsers
      tags: [users]
      summary: List users
      x-permission: api
      parameters:
        - {$ref: '#/components/parameters/pattern'}
        - {$ref: '#/components/parameters/fields'}
        - {$ref: '#/components/parameters/offset'}
        - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/UserList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: createUser
      tags: [users]
      summary: Create a user
      x-permission: admin
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewUser'}
            example: {name: ann, password: correct horse, permissions: [api]}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/users/{user}:
    parameters: [{$ref: '#/components/parameters/user'}]
    get:
      operationId: getUser
      tags: [users]
      summary: Get a user
      x-permission: api
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}}
        default: {$ref: '#/components/responses/Error'}
    patch:
      operationId: updateUser
      tags: [users]
      summary: Update a user
      x-permission: admin
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserChange'}
            example: {permissions: [read, silence]}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/User'}}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteUser
      tags: [users]
      summary: Delete a user
      x-permission: admin
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/write-token:
    post:
      operationId: getWriteToken
      tags: [users]
      summary: Get the token that can only write points
      description: The first call generates the token, unless kapacitor.conf sets one.
      x-permission: admin
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/WriteToken'}}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/write-token/rotation:
    post:
      operationId: rotateWriteToken
      tags: [users]
      summary: Replace the write token
      description: Returns 409 if kapacitor.conf sets the token.
      x-permission: admin
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/WriteTokenRotation'}
            example: {overlap: 1h}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/WriteToken'}}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/recordings:
    get:
      operationId: listRecordings
      tags: [recordings]
      summary: List recordings
      x-permission: api
      parameters:
        - {$ref: '#/components/parameters/pattern'}
        - {$ref: '#/components/parameters/fields'}
        - {$ref: '#/components/parameters/offset'}
        - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/RecordingList'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/recordings/stream:
    post:
      operationId: recordStream
      tags: [recordings]
      summary: Record a stream task's points
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewStreamRecording'}
            example: {task: cpu-high, stop: '2100-01-01T00:00:00Z'}
      responses:
        '201':
          description: Started
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/recordings/batch:
    post:
      operationId: recordBatch
      tags: [recordings]
      summary: Record a batch task's query results
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewBatchRecording'}
            example: {task: hourly, start: '2020-01-01T00:00:00Z', stop: '2020-01-01T02:00:00Z'}
      responses:
        '201':
          description: Started
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/recordings/query:
    post:
      operationId: recordQuery
      tags: [recordings]
      summary: Record the result of a query
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewQueryRecording'}
            example:
              id: last-hour
              type: stream
              query: SELECT * FROM telegraf.autogen.cpu WHERE time > now() - 1h
      responses:
        '201':
          description: Started
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/recordings/{recording}:
    parameters: [{$ref: '#/components/parameters/recording'}]
    get:
      operationId: getRecording
      tags: [recordings]
      summary: Get a recording
      x-permission: api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        '202':
          description: Still running
          content: {application/json: {schema: {$ref: '#/components/schemas/Recording'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteRecording
      tags: [recordings]
      summary: Stop and delete a recording
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/replays:
    get:
      operationId: listReplays
      tags: [recordings]
      summary: List replays
      x-permission: api
      parameters:
        - {$ref: '#/components/parameters/pattern'}
        - {$ref: '#/components/parameters/fields'}
        - {$ref: '#/components/parameters/offset'}
        - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ReplayList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: replayRecording
      tags: [recordings]
      summary: Replay a recording through a task
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewReplay'}
            example: {id: trial, task: cpu-high, recording: last-hour}
      responses:
        '201':
          description: Started
          content: {application/json: {schema: {$ref: '#/components/schemas/Replay'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/replays/batch:
    post:
      operationId: replayBatch
      tags: [recordings]
      summary: Replay a time range through a batch task
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewBatchReplay'}
            example: {task: hourly, start: '2020-01-01T00:00:00Z', stop: '2020-01-01T02:00:00Z'}
      responses:
        '201':
          description: Started
          content: {application/json: {schema: {$ref: '#/components/schemas/Replay'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/replays/query:
    post:
      operationId: replayQuery
      tags: [recordings]
      summary: Replay a query result through a task
      x-permission: api
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewQueryReplay'}
            example: {task: cpu-high, query: SELECT * FROM telegraf.autogen.cpu WHERE time > now() - 1h}
      responses:
        '201':
          description: Started
          content: {application/json: {schema: {$ref: '#/components/schemas/Replay'}}}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/replays/{replay}:
    parameters: [{$ref: '#/components/parameters/replay'}]
    get:
      operationId: getReplay
      tags: [recordings]
      summary: Get a replay
      x-permission: api
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Replay'}}}}
        '202':
          description: Still running
          content: {application/json: {schema: {$ref: '#/components/schemas/Replay'}}}
        default: {$ref: '#/components/responses/Error'}
    delete:
      operationId: deleteReplay
      tags: [recordings]
      summary: Stop and delete a replay
      x-permission: api
      responses:
        '204': {description: Done}
        default: {$ref: '#/components/responses/Error'}

  /kapacitor/v1/managed:
    get:
      operationId: listManaged
      tags: [managed]
      summary: List managed definitions and their states
      x-permission: api
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ManagedList'}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      operationId: changeManaged
      tags: [managed]
      summary: Apply the valid changes and return the rejected ones
      x-permission: admin
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ManagedChanges'}
            example:
              changes:
                - task:
                    id: blue.log
                    revision: '1'
                    script: stream|from('mem')|log()
                    dbrps: [{db: telegraf, rp: autogen}]
                    enabled: true
                - {template: {id: blue.invalid, revision: '1', script: stream|}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/RejectionList'}}}
        default: {$ref: '#/components/responses/Error'}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: 'The contents of admin.token, the write token, or a JWT.'}
    password: {type: http, scheme: basic}
  headers:
    Note:
      description: A warning that a valid definition may not work. Each note has its own header.
      schema: {type: string}
  responses:
    Error:
      description: The request is invalid (400), requires authentication (401) or a permission (403), refers to something that doesn't exist (404), conflicts with the current state (409), or failed.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    PostedAlertsError:
      description: Alerts are invalid (400), the request is too large (413), too many alerts are firing (429), or this member can't accept alerts now (503). As in Alertmanager, these errors are strings.
      content: {application/json: {schema: {oneOf: [{type: string}, {$ref: '#/components/schemas/Error'}]}}}
    AlertmanagerError:
      description: The error as a JSON string. Failures of authentication have the usual form.
      content: {application/json: {schema: {type: string}}}
    TextError:
      description: The error as plain text. The content type is JSON, as in Kapacitor 1.8.
      content: {application/json: {}}
  parameters:
    pattern:
      name: pattern
      in: query
      description: A glob pattern for IDs.
      schema: {type: string}
      example: '*'
    fields:
      name: fields
      in: query
      description: The fields to return. Defaults to all fields.
      schema: {type: array, items: {type: string}}
    offset: {name: offset, in: query, schema: {type: integer, format: int64}, example: 0}
    limit:
      name: limit
      in: query
      description: Defaults to 100. Use -1 for no limit.
      schema: {type: integer, format: int64}
      example: 100
    matchers:
      name: match
      in: query
      description: Matchers such as team=db, team!=db, host=~db[0-9]+ and level=CRITICAL. An alert must match all of them.
      schema: {type: array, items: {type: string}}
      example: [host=~db.*]
    topicPattern:
      name: topic
      in: query
      description: A pattern that supports the wildcards * and ?.
      schema: {type: string}
      example: alerts
    taskPattern:
      name: task
      in: query
      description: A pattern that supports the wildcards * and ?.
      schema: {type: string}
      example: cpu-*
    alertPattern:
      name: alert
      in: query
      description: A pattern for the alert ID.
      schema: {type: string}
      example: '*'
    tagPattern:
      name: tag
      in: query
      description: One tag matcher per parameter. Everything after the operator is the value.
      schema: {type: array, items: {type: string}}
      example: [host=db*]
    level: {name: level, in: query, schema: {$ref: '#/components/schemas/Level'}, example: CRITICAL}
    dryRun: {name: dry-run, in: query, description: Validate the request without changing anything. Operations that don't list this parameter reject it., schema: {type: boolean}}
    minLevel: {name: min-level, in: query, schema: {$ref: '#/components/schemas/Level'}, example: OK}
    scriptFormat:
      name: script-format
      in: query
      schema: {type: string, enum: [formatted, raw]}
      example: raw
    dotView: {name: dot-view, in: query, schema: {type: string, enum: [attributes, labels]}, example: labels}
    memory:
      name: memory
      in: query
      description: Include the memory used by each running task's state.
      schema: {type: boolean}
      example: true
    arrivals:
      name: arrivals
      in: query
      description: Include how points reach each running stream task.
      schema: {type: boolean}
      example: true
    health:
      name: health
      in: query
      description: Include each task's health.
      schema: {type: boolean}
      example: true
    usage:
      name: usage
      in: query
      description: Include each running task's resource usage.
      schema: {type: boolean}
      example: true
    db:
      name: db
      in: query
      required: true
      description: The database.
      schema: {type: string}
      example: telegraf
    rp: {name: rp, in: query, description: The retention policy., schema: {type: string}, example: autogen}
    precision:
      name: precision
      in: query
      description: The timestamp precision.
      schema: {type: string, enum: [n, u, ms, s, m, h]}
      example: s
    precisionV2:
      name: precision
      in: query
      description: The timestamp precision.
      schema: {type: string, enum: [ns, us, ms, s, auto]}
      example: s
    labelFilter:
      name: filter
      in: query
      description: One matcher each. `__topic__`, `__task__`, `__alert__` and `__level__` stand for the fields that aren't tags.
      schema: {type: array, items: {type: string}}
      example: ['host=db1']
    receiverPattern: {name: receiver, in: query, description: A regular expression for TOPIC/ID of a handler., schema: {type: string}}
    silence: {name: silence, in: path, required: true, schema: {type: string}}
    task: {name: task, in: path, required: true, schema: {type: string}, example: cpu-high}
    output: {name: output, in: path, required: true, schema: {type: string}, example: latest}
    template: {name: template, in: path, required: true, schema: {type: string}, example: threshold}
    topic: {name: topic, in: path, required: true, schema: {type: string}, example: alerts}
    event: {name: event, in: path, required: true, schema: {type: string}, example: 'cpu:host=db1'}
    handler: {name: handler, in: path, required: true, schema: {type: string}, example: hook}
    member: {name: member, in: path, required: true, schema: {type: string}}
    store: {name: store, in: path, required: true, schema: {type: string}, example: recordings}
    section: {name: section, in: path, required: true, schema: {type: string}, example: slack}
    element:
      name: element
      in: path
      required: true
      description: Empty for a section without elements, such as smtp.
      schema: {type: string}
      example: ops
    service: {name: service, in: path, required: true, schema: {type: string}, example: influxdb}
    user: {name: user, in: path, required: true, schema: {type: string}, example: ann}
    recording: {name: recording, in: path, required: true, schema: {type: string}, example: last-hour}
    replay: {name: replay, in: path, required: true, schema: {type: string}, example: trial}
  schemas:
    Level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}

    TaskType: {type: string, enum: [stream, batch]}

    TaskStatus: {type: string, enum: [enabled, disabled]}

    AlertState: {type: string, enum: [firing, acknowledged, silenced, pending, inhibited, recovered]}

    RunStatus: {type: string, enum: [running, finished, failed]}

    Clock: {type: string, enum: [fast, real]}

    MemberStatus: {type: string, enum: [alive, leaving, left, failed]}

    UserType: {type: string, enum: [normal, admin]}

    Permission: {type: string, enum: [read, silence, api, config_api, write_points, all, none, exec]}

    Error:
      type: object
      required: [error, message]
      properties:
        error: {type: string, description: 'What went wrong, and how to fix it.'}
        message: {type: string, description: The same text as `error`.}

    Link:
      type: object
      required: [rel, href]
      properties:
        rel: {type: string}
        href: {type: string, description: A path on the member.}

    DbRp:
      type: object
      description: A database and a retention policy.
      required: [db]
      properties:
        db: {type: string}
        rp: {type: string}

    Var:
      type: object
      required: [type, value]
      properties:
        type: {type: string, enum: [bool, int, float, string, regex, duration, lambda, list, star]}
        value: {description: Durations are in nanoseconds. Null if there is no default.}
        description: {type: string}

    TaskChange:
      type: object
      description: A new task requires a script or a template. An update leaves omitted fields unchanged.
      properties:
        id: {type: string, description: Generated if omitted when creating a task.}
        template-id: {type: string}
        type: {$ref: '#/components/schemas/TaskType'}
        dbrps:
          type: array
          items: {$ref: '#/components/schemas/DbRp'}
          description: Required unless the script declares them.
        script: {type: string}
        status: {$ref: '#/components/schemas/TaskStatus'}
        vars:
          type: object
          additionalProperties: true
          description: Plain values such as "30m", or objects with type and value.
        overrides:
          type: array
          items: {$ref: '#/components/schemas/Override'}
          description: Replaces all overrides. An empty list removes them.

    Override:
      type: object
      description: Other values of a task's vars for some of its groups. The first match wins.
      required: [match]
      properties:
        match:
          type: array
          items: {type: string}
          description: Matchers on the rule's groupBy tags, such as host=db*. A group must match all of them.
        vars:
          type: object
          additionalProperties: true
          description: Plain values, or objects with type and value. Responses always have the objects.

    Task:
      type: object
      description: In lists, the `fields` parameter selects which fields are returned.
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        template-id: {type: string}
        type: {$ref: '#/components/schemas/TaskType'}
        dbrps: {type: array, items: {$ref: '#/components/schemas/DbRp'}}
        script: {type: string, description: 'The script, vars and overrides are hidden unless you have the `api` permission.'}
        vars: {type: object, additionalProperties: {$ref: '#/components/schemas/Var'}}
        overrides: {type: array, items: {$ref: '#/components/schemas/Override'}, description: Omitted if there are none.}
        dot: {type: string, description: 'The node graph, in Graphviz format.'}
        status: {$ref: '#/components/schemas/TaskStatus'}
        executing: {type: boolean}
        error: {type: string, description: 'Why the task isn''t running, or empty.'}
        problem: {type: string, description: Why the task may not work even though it is running.}
        stats:
          type: object
          additionalProperties: true
          nullable: true
          description: Counters, grouped into task-stats and node-stats.
        created: {type: string, format: date-time}
        modified: {type: string, format: date-time}
        modified-by: {type: string}
        last-enabled: {type: string, format: date-time, description: Set to year 1 if the task has never been enabled.}
        index:
          type: array
          items: {type: string}
          description: The tag conditions that determine which points the task receives.
        members:
          type: array
          items: {type: string}
          description: In a cluster, the addresses of the members that run the task.
        memory: {type: integer, format: int64, description: The size of the task's state in bytes. Only included on request.}
        usage: {$ref: '#/components/schemas/Usage'}
        health: {$ref: '#/components/schemas/TaskHealth'}
        arrivals:
          type: object
          additionalProperties: {type: string, enum: [subscription, pushed, polled, polled-and-pushed, none]}
          description: How points for each `database.policy` reach the member. Only included on request.
        event-time: {$ref: '#/components/schemas/EventTime'}
        pending: {type: array, items: {$ref: '#/components/schemas/PendingAlert'}}

    TaskHealth:
      type: object
      description: Whether the task is working. Only included on request. It is for display only, and never raises an alert.
      required: [state, reason, last-data]
      properties:
        state: {type: string, enum: [ok, no-data, no-matches, degraded, failing, stopped, disabled, unknown]}
        reason: {type: string, description: 'The cause of the state. Empty if the task is OK or disabled.'}
        last-data:
          type: string
          format: date-time
          nullable: true
          description: When the task's source last delivered data.

    Usage:
      type: object
      description: A running task's resource usage on one member.
      required: [cpu-cores, memory-bytes, delay-seconds]
      properties:
        cpu-cores: {type: number}
        memory-bytes: {type: integer, format: int64}
        delay-seconds: {type: number, description: The age of the oldest write in the task's queue.}

    EventTime:
      type: object
      description: Present if the task delays its results, has dropped points, or has a suggested setting.
      required: [delay, dropped, last-dropped, advice]
      properties:
        delay: {type: string, nullable: true}
        dropped: {type: object, additionalProperties: {type: integer, format: int64}, description: Counts by reason.}
        last-dropped: {type: string, nullable: true}
        advice: {type: string, nullable: true, description: 'A suggested setting, based on the task''s data.'}

    PendingAlert:
      type: object
      description: An alert that is pending because of `.for()`.
      required: [id, level, due]
      properties:
        id: {type: string}
        level: {$ref: '#/components/schemas/Level'}
        due: {type: string, format: date-time}

    TaskList:
      type: object
      required: [tasks]
      properties:
        tasks: {type: array, items: {$ref: '#/components/schemas/Task'}}

    Series:
      type: object
      properties:
        name: {type: string}
        tags: {type: object, additionalProperties: {type: string}}
        columns: {type: array, items: {type: string}}
        values: {type: array, items: {type: array, items: {}}}

    TaskOutput:
      type: object
      required: [series]
      properties:
        series: {type: array, items: {$ref: '#/components/schemas/Series'}, nullable: true}

    TemplateChange:
      type: object
      properties:
        id: {type: string}
        type: {$ref: '#/components/schemas/TaskType'}
        script: {type: string}

    Template:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        type: {$ref: '#/components/schemas/TaskType'}
        script: {type: string}
        vars:
          type: object
          additionalProperties: {$ref: '#/components/schemas/Var'}
          description: The vars, with their defaults.
        dot: {type: string}
        error: {type: string}
        created: {type: string, format: date-time}
        modified: {type: string, format: date-time}

    TemplateList:
      type: object
      required: [templates]
      properties:
        templates: {type: array, items: {$ref: '#/components/schemas/Template'}}

    Folder:
      type: object
      required: [files]
      properties:
        files:
          type: object
          additionalProperties: {type: string}
          description: The contents of each file, keyed by path.
        set: {type: string, description: The name of the set that these definitions belong to.}
        prune: {type: boolean, description: Delete definitions in the set that no longer have a file.}
        adopt: {type: boolean, description: Adopt definitions that don't belong to the set.}
        secrets:
          type: object
          additionalProperties: {type: string}
          description: The value for each ${NAME} in handler options.
        compare: {type: boolean, description: Also return the comparison.}

    Applied:
      type: object
      required: [changes, notes]
      properties:
        changes: {type: array, items: {$ref: '#/components/schemas/Change'}}
        notes: {type: array, items: {type: string}}
        comparison: {$ref: '#/components/schemas/Comparison'}

    Change:
      type: object
      description: A definition as text, for showing a diff.
      required: [name, before, after]
      properties:
        name: {type: string}
        before: {type: string, nullable: true, description: Null if the definition is being created.}
        after: {type: string, nullable: true, description: Null if the definition is being deleted.}

    Comparison:
      type: object
      description: The data needed to backtest the change.
      required: [tasks, handlers]
      properties:
        tasks:
          type: object
          additionalProperties:
            type: array
            items: {type: object, additionalProperties: true, nullable: true}
          description: The script, vars, overrides and dbrps of each task, before and after.
        handlers:
          type: array
          items: {type: object, additionalProperties: true}
          description: All handlers after the change, without secrets.

    Alert:
      type: object
      required: [id, state, level, recovering, since, topic, task, tags, message, due, silenced-until, acknowledged-by, no-data-since]
      properties:
        id: {type: string}
        state: {$ref: '#/components/schemas/AlertState'}
        level: {$ref: '#/components/schemas/Level'}
        recovering:
          type: boolean
          description: The condition for this level is no longer true, and only `keepFor` is keeping the alert active.
        since: {type: string, format: date-time}
        topic: {type: string}
        task: {type: string}
        tags: {type: object, additionalProperties: {type: string}}
        message: {type: string}
        due:
          type: string
          format: date-time
          nullable: true
          description: When a pending alert fires if its condition stays true. It's in the past if the alert waits for more data.
        silenced-until: {type: string, format: date-time, nullable: true}
        acknowledged-by: {type: string, nullable: true}
        no-data-since: {type: string, format: date-time, nullable: true}
        inhibited-by: {type: string, nullable: true, description: The cause and the inhibition rule.}

    AlertList:
      type: object
      required: [alerts, incomplete]
      properties:
        alerts: {type: array, items: {$ref: '#/components/schemas/Alert'}}
        incomplete: {type: boolean, description: 'True if there are too many alerts, or a member did not respond.'}

    EndedAlerts:
      type: object
      required: [ended, forgotten]
      properties:
        ended: {type: array, items: {type: string}}
        forgotten:
          type: array
          items: {type: string}
          description: Alerts that had not fired yet, and whose groups are no longer tracked.

    Explanation:
      type: object
      description: '`docs/explain.md` lists all causes.'
      required: [task, cause, answer, details, series, notes, waits-for]
      properties:
        task: {type: string}
        cause: {type: string, description: 'For example, filtered, within-limit, pending, silenced or sent.'}
        answer: {type: string, description: 'The cause, in one or two sentences.'}
        details: {type: array, items: {type: string}, description: Further findings and advice.}
        series: {type: array, items: {$ref: '#/components/schemas/SeriesExplanation'}, description: Most relevant first.}
        notes: {type: array, items: {type: string}}
        waits-for: {type: string, nullable: true, description: 'What the explanation is still waiting for, if a longer `wait` could help.'}

    SeriesExplanation:
      type: object
      required: [tags, steps, cause, answer, details]
      properties:
        tags: {type: string}
        steps: {type: array, items: {$ref: '#/components/schemas/Step'}}
        cause: {type: string, description: 'For example, filtered, within-limit, pending, silenced or sent.'}
        answer: {type: string, description: 'The cause, in one or two sentences.'}
        details: {type: array, items: {type: string}, description: Further findings and advice.}

    Step:
      type: object
      required: [place, subject, result]
      properties:
        place: {type: string}
        subject: {type: string}
        result: {type: string}

    History:
      type: object
      required: [history, more, unanswered]
      properties:
        history: {type: array, items: {$ref: '#/components/schemas/AlertRecord'}, description: Oldest first.}
        more: {type: boolean, description: True if older records were omitted because of the limit.}
        unanswered: {type: array, items: {type: string}, description: The members that did not respond.}

    PostedAlert:
      type: object
      required: [labels]
      properties:
        labels: {type: object, additionalProperties: {type: string}}
        annotations: {type: object, additionalProperties: {type: string}}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time, description: 'A past time resolves the alert. By default, five minutes from now.'}
        generatorURL: {type: string}

    AlertRecord:
      type: object
      required: [raised, time, level, id, task, message, tags, fields, deliveries]
      properties:
        raised: {type: string, format: date-time}
        time: {type: string, format: date-time, description: The timestamp of the event's data.}
        ends:
          type: integer
          format: int64
          description: For a forced recovery, the time of the event that it ends, in nanoseconds.
        duration: {type: integer, format: int64, description: 'How long the alert had been firing, in nanoseconds.'}
        no_recoveries: {type: boolean, description: True if the alert's recovery will not be recorded.}
        why_ended: {type: string, description: Why the alert ended without recovering.}
        node: {type: string, description: The name of the alert node.}
        level: {$ref: '#/components/schemas/Level'}
        id: {type: string}
        task: {type: string}
        message: {type: string}
        tags: {type: object, additionalProperties: {type: string}}
        fields: {type: object, additionalProperties: true}
        annotations: {type: object, additionalProperties: {type: string}, description: Only for an alert that was posted to /api/v2/alerts.}
        deliveries: {type: array, items: {$ref: '#/components/schemas/Delivery'}}

    Delivery:
      type: object
      required: [topic, state, at]
      properties:
        topic: {type: string}
        handler: {type: string}
        state:
          type: string
          enum: [unhandled, published, waiting, failing, done, filtered, unchanged, silenced, inhibited, given-up, refused, sent, unknown]
        at: {type: string, format: date-time}
        member: {type: string}
        attempts: {type: integer, format: int64}
        reason: {type: string}
        group: {type: string, description: The group whose notification included the alert.}
        withdrawn: {type: boolean, description: True if the alert was not sent because it may have been a false positive.}

    Incident:
      type: object
      required: [id, task, topic, level, message, start, end, timeline, unanswered]
      properties:
        id: {type: string}
        task: {type: string}
        topic: {type: string}
        level: {$ref: '#/components/schemas/Level'}
        message: {type: string, description: The message of the first event at the highest level.}
        start: {type: string, format: date-time}
        end: {type: string, format: date-time, nullable: true, description: Null while the incident lasts.}
        timeline: {type: array, items: {$ref: '#/components/schemas/TimelineEntry'}, description: Oldest first.}
        unanswered: {type: array, items: {type: string}, description: The members that did not respond.}

    TimelineEntry:
      type: object
      required: [time, kind, text, notes]
      properties:
        time: {type: string, format: date-time}
        kind: {type: string, enum: [level, notification, reminder, acknowledgement, silence, edit]}
        text: {type: string}
        notes: {type: array, items: {type: string}, description: 'For a change of level, the handlers that have not sent it, and why.'}

    Matchers:
      type: array
      items: {type: string}
      description: Matchers such as team=db, team!=db, host=~db[0-9]+ and level=CRITICAL. An alert must match all of them.

    NewSilence:
      type: object
      description: Requires at least one of match, topic, task, alert, tags and level. All except match and level support the wildcards * and ?.
      required: [end]
      properties:
        match: {$ref: '#/components/schemas/Matchers'}
        topic: {type: string}
        task: {type: string}
        alert: {type: string}
        tags: {type: object, additionalProperties: {type: string}}
        level: {$ref: '#/components/schemas/Level'}
        begin: {type: string, format: date-time, description: Defaults to now.}
        end: {type: string, format: date-time}
        during:
          type: array
          items: {type: string}
          description: Weekly periods, such as Mon-Fri 09:00-18:00 Europe/Berlin.
        author: {type: string, description: Only used for unauthenticated requests.}
        comment: {type: string}

    SilenceEdit:
      type: object
      description: Omitted fields are unchanged. Setting any of match, topic, task, alert, tags and level replaces all six.
      properties:
        match: {$ref: '#/components/schemas/Matchers'}
        topic: {type: string}
        task: {type: string}
        alert: {type: string}
        tags: {type: object, additionalProperties: {type: string}}
        level: {$ref: '#/components/schemas/Level'}
        begin: {type: string, format: date-time}
        end: {type: string, format: date-time}
        during: {type: array, items: {type: string}}
        author: {type: string, description: Only used for unauthenticated requests.}
        comment: {type: string}

    Silence:
      type: object
      required: [id, begin, end, author, comment]
      properties:
        id: {type: string, description: 'A UUID, or SET:NAME:SUFFIX for a silence from a file.'}
        match: {$ref: '#/components/schemas/Matchers'}
        topic: {type: string}
        task: {type: string}
        alert: {type: string}
        level: {$ref: '#/components/schemas/Level'}
        begin: {type: string, format: date-time}
        end: {type: string, format: date-time, description: In the year 2262 for a file that sets no end.}
        during: {type: array, items: {type: string}}
        author: {type: string}
        comment: {type: string}
        alerts:
          type: integer
          format: int64
          description: The number of alerts that currently match. Only returned for a new or edited silence.

    SilenceList:
      type: object
      required: [silences]
      properties:
        silences: {type: array, items: {$ref: '#/components/schemas/Silence'}}

    Inhibition:
      type: object
      required: [source, target]
      properties:
        id: {type: string}
        source: {type: array, items: {type: string}, description: Matchers for the alerts that inhibit others.}
        target: {type: array, items: {type: string}, description: Matchers for the alerts that are inhibited.}
        equal: {type: array, items: {type: string}, description: Tags that must have the same value in both.}
        comment: {type: string}

    InhibitionList:
      type: object
      required: [inhibitions]
      properties:
        inhibitions: {type: array, items: {$ref: '#/components/schemas/Inhibition'}}

    LabelsV2: {type: object, additionalProperties: {type: string}}

    ReceiverV2:
      type: object
      required: [name]
      properties:
        name: {type: string}

    AlertV2:
      type: object
      required: [labels, annotations, fingerprint, startsAt, updatedAt, endsAt, status, receivers]
      properties:
        labels: {$ref: '#/components/schemas/LabelsV2'}
        annotations: {$ref: '#/components/schemas/LabelsV2'}
        fingerprint: {type: string}
        startsAt: {type: string, format: date-time}
        updatedAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time, description: 'For the alert of a task, always an hour from now.'}
        generatorURL: {type: string}
        receivers: {type: array, items: {$ref: '#/components/schemas/ReceiverV2'}}
        status:
          type: object
          required: [state, silencedBy, inhibitedBy, mutedBy]
          properties:
            state: {type: string, enum: [active, suppressed]}
            silencedBy: {type: array, items: {type: string}}
            inhibitedBy: {type: array, items: {type: string}}
            mutedBy: {type: array, items: {type: string}, description: Always empty.}

    GroupV2:
      type: object
      required: [labels, routeLabels, receiver, alerts]
      properties:
        labels: {$ref: '#/components/schemas/LabelsV2'}
        routeLabels: {$ref: '#/components/schemas/LabelsV2'}
        receiver: {$ref: '#/components/schemas/ReceiverV2'}
        alerts: {type: array, items: {$ref: '#/components/schemas/AlertV2'}}

    SilenceV2:
      type: object
      required: [matchers, startsAt, endsAt, createdBy, comment]
      properties:
        id: {type: string}
        matchers:
          type: array
          items:
            type: object
            required: [name, value, isRegex]
            properties:
              name: {type: string}
              value: {type: string}
              isRegex: {type: boolean}
              isEqual: {type: boolean, default: true}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time}
        createdBy: {type: string, description: The name of a logged-in user replaces it.}
        comment: {type: string}
        annotations: {type: object, description: Must be empty.}
        updatedAt: {type: string, format: date-time, readOnly: true}
        status:
          type: object
          readOnly: true
          properties:
            state: {type: string, enum: [active, pending, expired]}

    StatusV2:
      type: object
      required: [cluster, versionInfo, config, uptime]
      properties:
        cluster:
          type: object
          properties:
            name: {type: string}
            status: {type: string, enum: [ready, settling]}
            peers: {type: array, items: {type: object, properties: {name: {type: string}, address: {type: string}}}}
        versionInfo: {type: object, additionalProperties: {type: string}}
        config: {type: object, properties: {original: {type: string, description: A placeholder.}}}
        uptime: {type: string, format: date-time, description: When the member started.}

    NewAcknowledgement:
      type: object
      description: Requires at least one of match, topic, task, alert, tags and level. All except match and level support the wildcards * and ?.
      properties:
        match: {$ref: '#/components/schemas/Matchers'}
        topic: {type: string}
        task: {type: string}
        alert: {type: string}
        tags: {type: object, additionalProperties: {type: string}}
        level: {$ref: '#/components/schemas/Level'}
        author: {type: string, description: Only used for unauthenticated requests.}
        comment: {type: string}

    Acknowledgement:
      type: object
      description: An acknowledgement lasts until the alert ends or its level rises.
      required: [alert, level, event_time, at, author, comment]
      properties:
        alert: {type: string}
        level: {$ref: '#/components/schemas/Level'}
        event_time: {type: string, format: date-time}
        at: {type: string, format: date-time}
        author: {type: string}
        comment: {type: string}

    AcknowledgementList:
      type: object
      required: [acknowledgements]
      properties:
        acknowledgements: {type: array, items: {$ref: '#/components/schemas/Acknowledgement'}}
        kept: {type: array, items: {type: string}, description: 'After a POST, the IDs of the alerts that were already acknowledged.'}

    WithdrawnAcknowledgements:
      type: object
      required: [withdrawn]
      properties:
        withdrawn: {type: array, items: {type: string}, description: The IDs of the unacknowledged alerts.}

    Topic:
      type: object
      required: [link, id, level, collected, events-link, handlers-link]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        level: {$ref: '#/components/schemas/Level'}
        collected: {type: integer, format: int64, description: The number of events so far.}
        events-link: {$ref: '#/components/schemas/Link'}
        handlers-link: {$ref: '#/components/schemas/Link'}

    TopicList:
      type: object
      required: [link, topics]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        topics: {type: array, items: {$ref: '#/components/schemas/Topic'}}

    EventState:
      type: object
      required: [level, time]
      properties:
        level: {$ref: '#/components/schemas/Level'}
        time: {type: string, format: date-time}
        message: {type: string}
        details: {type: string}
        duration: {type: string, description: 'For example, 5m0s.'}

    Event:
      type: object
      required: [link, id, state]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        state: {$ref: '#/components/schemas/EventState'}

    EventList:
      type: object
      required: [link, topic, events]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        topic: {type: string}
        events: {type: array, items: {$ref: '#/components/schemas/Event'}}

    Notify:
      type: object
      description: Configures grouping, reminders and escalation for a handler. Returned exactly as written. Null means the default.
      properties:
        group-by: {allOf: [{$ref: '#/components/schemas/NotifyTexts'}], description: Tag names.}
        wait:
          allOf: [{$ref: '#/components/schemas/NotifyDuration'}]
          description: How long a new alert waits for other alerts in its group.
        interval:
          allOf: [{$ref: '#/components/schemas/NotifyDuration'}]
          description: The minimum time between two notifications for a group.
        repeat: {type: string, nullable: true, description: 'The reminder interval, such as 4h.'}
        after:
          allOf: [{$ref: '#/components/schemas/NotifyDuration'}]
          description: How long an alert must stay unacknowledged.
        during:
          allOf: [{$ref: '#/components/schemas/NotifyTexts'}]
          description: Weekly periods, such as Mon-Fri 09:00-18:00 Europe/Berlin.
        except: {$ref: '#/components/schemas/NotifyTexts'}
        fallback: {type: boolean, nullable: true, description: Only handle alerts that no other handler notifies anyone about.}
        message: {type: string, nullable: true, description: A template for the notification text.}

    NotifyTexts:
      description: A string or a list of strings.
      oneOf: [{type: array, items: {type: string}}, {type: string, nullable: true}]

    NotifyDuration:
      description: A duration such as 30s or 4h, or 0.
      oneOf: [{type: string, nullable: true}, {type: number, enum: [0]}]

    HandlerMatch:
      description: Matchers or a lambda that select events. If empty, all events match.
      oneOf: [{$ref: '#/components/schemas/Matchers'}, {type: string}]

    NewHandler:
      type: object
      required: [id, kind]
      properties:
        id: {type: string}
        kind: {type: string, description: 'For example, slack, smtp, pagerduty2, post or publish.'}
        options:
          type: object
          additionalProperties: true
          description: '`docs/handlers.md` lists the options for each kind.'
        match: {$ref: '#/components/schemas/HandlerMatch'}
        notify: {$ref: '#/components/schemas/Notify'}

    Handler:
      type: object
      required: [link, id, kind, options, match, modified-by]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        kind: {type: string}
        options:
          type: object
          additionalProperties: true
          description: Secrets are hidden. Empty unless you have the `api` permission.
        match: {$ref: '#/components/schemas/HandlerMatch'}
        notify: {$ref: '#/components/schemas/Notify'}
        modified-by: {type: string}

    HandlerList:
      type: object
      required: [link, topic, handlers]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        topic: {type: string}
        handlers: {type: array, items: {$ref: '#/components/schemas/Handler'}}

    PatchOperation:
      type: object
      description: See RFC 6902.
      required: [op, path]
      properties:
        op: {type: string, enum: [add, remove, replace, move, copy, test]}
        path: {type: string}
        from: {type: string}
        value: {}

    TestResult:
      type: object
      required: [success, message]
      properties:
        success: {type: boolean}
        message: {type: string, description: Why the test failed.}

    Cluster:
      type: object
      description: The cluster as seen by one member.
      required: [state, cluster-id, member-id, version, ready, load-errors, members, conflicts, replication, topics, topics-total, tasks, tasks-total]
      properties:
        state: {type: string, enum: [uninitialized, initialized]}
        cluster-id: {type: string}
        member-id: {type: string}
        version: {type: string}
        ready: {type: boolean}
        load-errors: {type: array, items: {$ref: '#/components/schemas/LoadError'}}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        conflicts: {type: array, items: {$ref: '#/components/schemas/Conflict'}}
        replication:
          type: object
          additionalProperties: {type: integer, format: int64}
          description: Counters for shared data and syncs.
        topics: {type: array, items: {$ref: '#/components/schemas/TopicOwners'}, description: At most 1000.}
        topics-total: {type: integer, format: int64}
        tasks: {type: array, items: {$ref: '#/components/schemas/TaskPlacement'}, description: At most 1000.}
        tasks-total: {type: integer, format: int64}

    Member:
      type: object
      required: [id, gossip-address, rpc-address, api-address, roles, zone, node, status, since, version, ready, boot, last-sync, digest-equal]
      properties:
        id: {type: string}
        gossip-address: {type: string}
        rpc-address: {type: string}
        api-address: {type: string}
        roles: {type: array, items: {type: string}}
        zone: {type: string}
        node: {type: string}
        status: {$ref: '#/components/schemas/MemberStatus'}
        since: {type: string, format: date-time}
        version: {type: string, nullable: true}
        ready: {type: boolean, nullable: true}
        boot: {type: integer, format: int64, nullable: true}
        last-sync: {type: string, format: date-time, nullable: true}
        digest-equal: {type: boolean, nullable: true, description: True if both members had the same data at the last sync.}

    LoadError:
      type: object
      description: A rejected file in the load directory.
      required: [file, error]
      properties:
        file: {type: string}
        error: {type: string}

    Conflict:
      type: object
      description: An edit that was overwritten by a concurrent edit.
      required: [kind, topic, id, winner, loser, lost]
      properties:
        kind: {type: string}
        topic: {type: string}
        id: {type: string, nullable: true}
        winner: {type: string}
        loser: {type: string}
        lost: {type: string, nullable: true}

    TopicOwners:
      type: object
      required: [topic, owners, pending]
      properties:
        topic: {type: string}
        owners: {type: array, items: {type: string}, description: 'Member IDs, in delivery order.'}
        pending: {type: integer, format: int64}

    TaskPlacement:
      type: object
      required: [id, runs]
      properties:
        id: {type: string}
        runs: {type: array, items: {$ref: '#/components/schemas/TaskInstance'}}

    TaskInstance:
      type: object
      required: [member, warm]
      properties:
        member: {type: string}
        warm: {type: boolean, description: True once the task's windows have filled.}

    MemberCheck:
      type: object
      required: [member-id, time, keys, key-names, ports, share-definitions]
      properties:
        member-id: {type: string}
        time: {type: string, format: date-time}
        keys: {type: integer, format: int64}
        key-names: {type: array, items: {type: string}}
        generated-key: {type: boolean, description: True if no cluster key is configured.}
        ports: {type: array, items: {$ref: '#/components/schemas/PortCheck'}}
        share-definitions: {type: boolean}

    PortCheck:
      type: object
      required: [member, status, service, address, problem, error]
      properties:
        member: {type: string}
        status: {$ref: '#/components/schemas/MemberStatus'}
        service: {type: string, enum: [gossip, rpc, api]}
        address: {type: string}
        problem: {type: string, nullable: true, description: 'One of name, port, key, replaced or udp.'}
        error: {type: string, nullable: true}

    Invitation:
      type: object
      required: [rpc-address]
      properties:
        rpc-address: {type: string}
        code: {type: string, description: Not required if all members have the same key file.}

    WriteToken:
      type: object
      required: [token]
      properties:
        token: {type: string}

    WriteTokenRotation:
      type: object
      properties:
        overlap: {type: string, description: How long the previous tokens keep working. Defaults to 24h.}

    Readiness:
      type: object
      required: [ready, state]
      properties:
        ready: {type: boolean}
        state: {type: string}
        warnings: {type: array, items: {type: string}, description: Only included if you have the `read` permission.}

    Problem:
      type: object
      required: [kind, subject, since, count, text, remedy, members]
      properties:
        kind: {type: string}
        subject: {type: string}
        task: {type: string, description: The affected task.}
        topic: {type: string, description: 'The affected topic, or the topic of the handler that cannot deliver.'}
        since: {type: string, format: date-time}
        count: {type: integer, format: int64}
        text: {type: string}
        remedy: {type: string}
        members: {type: array, items: {type: string}}

    ProblemList:
      type: object
      required: [problems]
      properties:
        problems: {type: array, items: {$ref: '#/components/schemas/Problem'}}
        idle:
          type: object
          description: Present if no task is enabled, or no task has received data since it started.
          required: [text, remedy]
          properties:
            text: {type: string}
            remedy: {type: string}

    LogLevel:
      type: object
      required: [level]
      properties:
        level: {type: string, description: 'DEBUG, INFO, WARN or ERROR.'}

    Config:
      type: object
      required: [link, sections]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        sections: {type: object, additionalProperties: {$ref: '#/components/schemas/ConfigSection'}}

    ConfigSection:
      type: object
      required: [link, elements]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        elements: {type: array, items: {$ref: '#/components/schemas/ConfigElement'}}

    ConfigElement:
      type: object
      required: [link, options, redacted]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        options: {type: object, additionalProperties: true}
        redacted:
          type: array
          items: {type: string}
          nullable: true
          description: The secret options. Each is shown as true if it is set.

    SectionChange:
      type: object
      properties:
        add: {type: object, additionalProperties: true, description: The options for a new element.}
        remove: {type: array, items: {type: string}, description: The elements to remove overrides from.}

    ElementChange:
      type: object
      properties:
        set: {type: object, additionalProperties: true, description: Overrides the configuration file and environment variables.}
        delete: {type: array, items: {type: string}, description: The options to remove overrides from.}

    ServiceTest:
      type: object
      required: [link, name, options]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        name: {type: string}
        options: {type: object, additionalProperties: true, description: 'The options, with their defaults.'}

    ServiceTestList:
      type: object
      required: [link, services]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        services: {type: array, items: {$ref: '#/components/schemas/ServiceTest'}, nullable: true}

    Restored:
      type: object
      required: [added, kept]
      properties:
        added: {type: array, items: {type: string}}
        kept: {type: array, items: {type: string}, description: Definitions that already existed.}

    Store:
      type: object
      required: [link, name]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        name: {type: string}

    StoreList:
      type: object
      required: [link, storage]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        storage: {type: array, items: {$ref: '#/components/schemas/Store'}}

    StoreAction: {type: object, required: [action], properties: {action: {type: string, enum: [rebuild]}}}

    NewUser:
      type: object
      required: [name, password]
      properties:
        name: {type: string}
        password: {type: string}
        type: {$ref: '#/components/schemas/UserType'}
        permissions: {type: array, items: {$ref: '#/components/schemas/Permission'}}

    UserChange:
      type: object
      properties:
        password: {type: string}
        type: {$ref: '#/components/schemas/UserType'}
        permissions: {type: array, items: {$ref: '#/components/schemas/Permission'}}

    User:
      type: object
      required: [link, name]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        name: {type: string}
        type: {$ref: '#/components/schemas/UserType'}
        permissions: {type: array, items: {$ref: '#/components/schemas/Permission'}}

    UserList:
      type: object
      required: [users]
      properties:
        users: {type: array, items: {$ref: '#/components/schemas/User'}}

    Recording:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        type: {$ref: '#/components/schemas/TaskType'}
        size: {type: integer, format: int64, description: In bytes.}
        date: {type: string, format: date-time}
        error: {type: string}
        status: {$ref: '#/components/schemas/RunStatus'}
        progress: {type: number, description: From 0 to 1.}

    RecordingList:
      type: object
      required: [recordings]
      properties:
        recordings: {type: array, items: {$ref: '#/components/schemas/Recording'}}

    NewStreamRecording:
      type: object
      required: [task, stop]
      properties:
        id: {type: string}
        task: {type: string}
        stop: {type: string, format: date-time}

    NewBatchRecording:
      type: object
      required: [task, start]
      properties:
        id: {type: string}
        task: {type: string}
        start: {type: string, format: date-time}
        stop: {type: string, format: date-time}

    NewQueryRecording:
      type: object
      required: [type, query]
      properties:
        id: {type: string}
        type: {$ref: '#/components/schemas/TaskType'}
        query: {type: string, description: A SELECT statement.}
        cluster: {type: string, description: 'The name of an [[influxdb]] section.'}

    Replay:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        task: {type: string}
        recording: {type: string}
        recording-time: {type: boolean, description: Keep the data's original timestamps.}
        clock: {$ref: '#/components/schemas/Clock'}
        date: {type: string, format: date-time}
        error: {type: string}
        status: {$ref: '#/components/schemas/RunStatus'}
        progress: {type: number, description: From 0 to 1.}
        stats: {type: object, additionalProperties: true}

    ReplayList:
      type: object
      required: [replays]
      properties:
        replays: {type: array, items: {$ref: '#/components/schemas/Replay'}}

    NewReplay:
      type: object
      required: [task, recording]
      properties:
        id: {type: string}
        task: {type: string}
        recording: {type: string}
        recording-time: {type: boolean, description: Keep the data's original timestamps.}
        clock: {$ref: '#/components/schemas/Clock'}

    NewBatchReplay:
      type: object
      required: [task, start]
      properties:
        id: {type: string}
        task: {type: string}
        start: {type: string, format: date-time}
        stop: {type: string, format: date-time}
        recording-time: {type: boolean, description: Keep the data's original timestamps.}
        clock: {$ref: '#/components/schemas/Clock'}

    NewQueryReplay:
      type: object
      required: [task, query]
      properties:
        id: {type: string}
        task: {type: string}
        query: {type: string, description: A SELECT statement.}
        cluster: {type: string, description: 'The name of an [[influxdb]] section.'}
        recording-time: {type: boolean, description: Keep the data's original timestamps.}
        clock: {$ref: '#/components/schemas/Clock'}

    QueryResults:
      type: object
      description: Results in InfluxDB 1 format.
      required: [results]
      properties:
        results: {type: array, items: {type: object, additionalProperties: true}}

    DefinitionKey:
      type: object
      required: [kind, id]
      properties:
        kind: {type: string, enum: [template, task, handler, inhibition]}
        id: {type: string}
        topic: {type: string}

    ManagedState:
      type: object
      required: [key, revision, ready, elsewhere, fault, error, firing, databases, influxdb]
      properties:
        key: {$ref: '#/components/schemas/DefinitionKey'}
        revision: {type: string, description: Empty if the definition was changed through another endpoint.}
        ready: {type: boolean}
        elsewhere: {type: boolean}
        fault: {type: string, nullable: true}
        error: {type: string}
        firing: {type: integer, format: int64}
        databases: {type: array, items: {type: string}}
        influxdb: {type: string, nullable: true}

    ManagedList:
      type: object
      required: [managed]
      properties:
        managed: {type: array, items: {$ref: '#/components/schemas/ManagedState'}}
        takes-overrides: {type: boolean, description: 'Absent on earlier releases, which would drop the overrides of a task.'}
        takes-inhibitions: {type: boolean, description: 'Absent on earlier releases, which have no inhibition rules.'}

    ManagedTemplate:
      type: object
      required: [id, revision, script]
      properties:
        id: {type: string}
        revision: {type: string}
        script: {type: string}

    ManagedTask:
      type: object
      required: [id, revision, script]
      properties:
        id: {type: string}
        revision: {type: string}
        prefix: {type: string, description: A prefix for the definition's topics and categories.}
        influxdb: {type: string, nullable: true}
        template-id: {type: string}
        script: {type: string}
        vars: {type: object, additionalProperties: true}
        overrides: {type: array, items: {$ref: '#/components/schemas/Override'}}
        dbrps: {type: array, items: {$ref: '#/components/schemas/DbRp'}}
        enabled: {type: boolean}

    ManagedChange:
      type: object
      description: Exactly one of these fields must be set.
      properties:
        template: {$ref: '#/components/schemas/ManagedTemplate'}
        task: {$ref: '#/components/schemas/ManagedTask'}
        handler:
          type: object
          additionalProperties: true
          description: A handler with its topic, and owner.operator.revision.
        inhibition:
          type: object
          required: [id, revision, prefix, fields]
          properties:
            id: {type: string}
            revision: {type: string}
            prefix: {type: string, description: The rule applies only to the topics and tasks whose names begin with this.}
            fields: {$ref: '#/components/schemas/Inhibition'}
        delete: {$ref: '#/components/schemas/DefinitionKey'}

    ManagedChanges:
      type: object
      required: [changes]
      properties:
        changes: {type: array, items: {$ref: '#/components/schemas/ManagedChange'}}

    Rejection:
      type: object
      required: [key, kind, error]
      properties:
        key: {$ref: '#/components/schemas/DefinitionKey'}
        kind: {type: string, enum: [invalid, forbidden, conflict]}
        error: {type: string}

    RejectionList:
      type: object
      required: [rejections]
      properties:
        rejections: {type: array, items: {$ref: '#/components/schemas/Rejection'}}
