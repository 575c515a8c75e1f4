"""Configuration files, written from dictionaries."""

import json


def merged(*layers):
    """Later options replace earlier ones.

    Sections are merged, but lists of sections are replaced.
    """
    result = {}
    for layer in layers:
        for key, value in layer.items():
            are_sections = isinstance(value, dict) and isinstance(result.get(key), dict)
            result[key] = merged(result[key], value) if are_sections else value
    return result


def write_toml(path, options):
    with open(path, 'w') as file:
        file.writelines(line + '\n' for line in _lines(options, ''))


def _lines(options, prefix):
    sections = []
    for key, value in options.items():
        if isinstance(value, dict):
            sections.append(('[%s]', prefix + key, value))
        elif isinstance(value, list) and value and isinstance(value[0], dict):
            sections += [('[[%s]]', prefix + key, element) for element in value]
        else:
            yield '"%s" = %s' % (key, json.dumps(value))
    for header, name, section in sections:
        yield header % name
        yield from _lines(section, name + '.')
