"""Compares what a daemon has done with a recorded expectation and its placeholders (api-format.md)."""

import json
import re

UUID = r'[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}'
RFC = r'\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)'
CLIT = r'\d\d [A-Z][a-z]{2} \d\d \d\d:\d\d [A-Z+\-0-9]+'
TOK = {
    'any': r'.*?',
    'uuid': UUID,
    'time': '(?:%s|%s)' % (RFC, CLIT),
    'int': r'-?\d+',
    'float': r'-?[0-9.eE+\-]+',
    'size': r'[0-9.]+ ?[kMG]?i?B',
}


def text_rx(s):
    return ''.join(
        TOK[p[2:-2]] if i % 2 else re.escape(p) for i, p in enumerate(re.split(r'(<<(?:%s)>>)' % '|'.join(TOK), s))
    )


def same_mistake(want, have):
    """The place is the original's; the words are ours where it names Go's types, and they may go on with what to do."""
    word = r'(?:reflect|\*pipeline\.|\*ast\.|int64|time\.Duration)'
    go = re.match(r'(.*?line \d+ char \d+: ).*' + word + '|(.*?)' + word, want, re.S)
    return have.startswith((go[1] or go[2]) if go else want.rstrip())


def without_zenoss_key(a):
    """Our [zenoss] has one more secret, api-key."""
    if a.get('link') != {'rel': 'self', 'href': '/kapacitor/v1/config/zenoss/'}:
        return a
    options = {k: v for k, v in a['options'].items() if k != 'api-key'}
    return {**a, 'options': options, 'redacted': [k for k in a['redacted'] if k != 'api-key']}


def match(e, a, b, at='$'):
    """None when the actual value a fits the expectation e, else the first difference."""
    if isinstance(e, str) and e.startswith('$'):
        k = e[1:]
        if k == 'any':
            return None
        if k.startswith('bind:'):
            b[k[5:]] = a
            return None
        if k in b:
            return None if b[k] == a else '%s: want bound %r got %r' % (at, b[k], a)
        num = isinstance(a, (int, float)) and not isinstance(a, bool)
        ok = {
            'uuid': lambda: isinstance(a, str) and re.fullmatch(UUID, a),
            'time': lambda: isinstance(a, str) and re.fullmatch(RFC, a),
            'float': lambda: num,
            'num': lambda: num,
            'int': lambda: num and a == int(a),
            'string': lambda: isinstance(a, str),
            'bool': lambda: isinstance(a, bool),
            'nonempty': lambda: bool(a),
        }.get(k)
        if k.startswith('re:'):

            def ok():
                return isinstance(a, str) and re.fullmatch(k[3:], a, re.S)

        if ok:
            return None if ok() else '%s: want %s got %s' % (at, e, json.dumps(a)[:300])
    if isinstance(e, dict):
        if not isinstance(a, dict):
            return '%s: want object got %s' % (at, json.dumps(a)[:200])
        a = without_zenoss_key(a)
        sub = e.get('$subset')
        for k, v in e.items():
            if k == '$subset':
                continue
            if k not in a:
                return '%s: key %r missing' % (at, k)
            d = match(v, a[k], b, at + '.' + k)
            if d:
                return d
        # Our tasks and handlers also say who changed them last, and [smtp] has options for OAuth.
        a = {k: v for k, v in a.items() if k != 'modified-by' and not k.startswith('oauth-')}
        if not sub and set(a) - set(e):
            return '%s: extra key %r' % (at, sorted(set(a) - set(e))[0])
        return None
    if isinstance(e, list):
        if not isinstance(a, list):
            return '%s: want list got %s' % (at, json.dumps(a)[:200])
        for i, (x, y) in enumerate(zip(e, a, strict=False)):
            d = match(x, y, b, '%s[%d]' % (at, i))
            if d:
                return d
        if len(e) != len(a):
            return '%s: want %d items got %d: %s' % (at, len(e), len(a), json.dumps(a[len(e) :] or a)[:200])
        return None
    if isinstance(e, str) and isinstance(a, str) and re.match('(Error: )?invalid ', e) and same_mistake(e, a):
        return None
    # Our refusals go on to say how to get the permission.
    if isinstance(e, str) and isinstance(a, str) and a.startswith(e + ': this needs '):
        return None
    if isinstance(e, str) and '<<' in e:
        return (
            None
            if isinstance(a, str) and re.fullmatch(text_rx(e), a, re.S)
            else '%s: want %r got %r' % (at, e[:400], a if a is None else a[:400])
        )
    if type(e) is bool or type(a) is bool or e is None or a is None:
        return None if e is a else '%s: want %r got %r' % (at, e, a)
    return None if e == a else '%s: want %s got %s' % (at, json.dumps(e)[:400], json.dumps(a)[:400])
