"""A check for Schemathesis: a caller's mistake gets 4xx, unless a recorded case demands 500."""

import re

import schemathesis

TASK = {'createTask', 'updateTask', 'reloadTask'}
HANDLER = {'createHandler', 'replaceHandler', 'patchHandler'}
RECORD = {'recordStream', 'recordBatch', 'recordQuery'}

# The case of e2e/conformance/api that demands 500, the operations in which a caller can make its
# mistake, and a regular expression for the beginning of the error.
RECORDED = [
    ('handler_crud__duplicate', {'createHandler'}, 'failed to create handler: cannot register handler'),
    ('handler_crud__put', HANDLER, r'failed to \w+ handler: unsupported action kind'),
    ('topic_handlers__unknown_option', HANDLER, r'failed to \w+ handler: failed to decode options'),
    ('recordings__errors', {'getRecording'}, 'error finding recording: no recording exists'),
    ('recordings__stream', RECORD, 'recording already exists'),
    ('templates__rename', {'updateTemplate'}, 'failed to create new template for ID change'),
    # A task that cannot start. The cases have more reasons, which need a script that no generator
    # finds.
    ('batch__define_wrong_dbrp', TASK, 'batch query is not allowed to request data from'),
]


@schemathesis.check
def no_unexpected_server_error(_context, response, case):
    status = response.status_code
    operation = case.operation.definition.raw
    # The description may name a status for a cause other than the request, such as another member.
    if status < 500 or str(status) in operation['responses']:
        return
    error = response.json()['error'] if status == 500 else ''
    for _, operations, beginning in RECORDED:
        if operation['operationId'] in operations and re.match(beginning, error):
            return
    raise AssertionError('status %d: %s' % (status, error[:60]))
