"""Validates documents against a JSON Schema, after checking the schema itself.

schema_errors.py SCHEMA DOCUMENTS

DOCUMENTS is a file with a JSON list. Prints a JSON list with the errors of each document, as one
string that is empty for a valid one.
"""

import json
import pathlib
import sys

import jsonschema

schema, documents = (json.loads(pathlib.Path(path).read_bytes()) for path in sys.argv[1:])
jsonschema.Draft7Validator.check_schema(schema)
validator = jsonschema.Draft7Validator(schema)


def errors(document):
    return '\n'.join('%s: %s' % (error.json_path, error.message) for error in validator.iter_errors(document))


print(json.dumps([errors(document) for document in documents]))
