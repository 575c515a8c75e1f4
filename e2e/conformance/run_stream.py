#!/usr/bin/env python3
"""Replay the TICKscript stream corpus against a running Kapacitor-compatible daemon.

run_stream.py --url http://127.0.0.1:9092 [--filter RE] [--expected LIST]... [--jobs N] DIR

DIR holds the cases, a file per area (cases.py). The runner defines and enables the task, writes the
lines, waits until the task has drained, then compares what httpOut serves ("final") and everything
the httpPost behind each httpOut delivered ("emitted"). {{CAPTURE}} in a script stands for the
address of the capture server inside this program; the last path element of the URL is the name of
the output.

Case keys read here: db rp dbrps no_dbrp vars template script outputs input writes stop check
compare define_error node_stats expect. "ordered": the results of each group (measurement + tags) in
order; "multiset": all results of an output in any order. Floats are equal within 1e-9 relative.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import math
import re
import sys
import threading
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import cases as corpus
from expectation import same_mistake, shown
from harness.api import Connection
from harness.checks import DEADLINE
from harness.receiver import Receiver

LOCK = threading.Lock()
LOCAL = threading.local()
SENTINEL_NUMBERS = itertools.count(1)
CAPTURE = Receiver()  # gets /TASK/OUTPUT
RUN = 'c%x' % (int(time.time() * 1000) & 0xFFFFFFFF)
SENTINEL = 'conf_sentinel_' + RUN


def call(method, path, body=None):
    """One request over a kept-alive connection; returns (status, bytes)."""
    for attempt in (0, 1):
        connection = getattr(LOCAL, 'connection', None)
        if connection is None:
            connection = LOCAL.connection = Connection(ARGS.host)
        try:
            response = connection.ask(method, '/kapacitor/v1' + path, body)
            return response.status, response.body
        except OSError, http.client.HTTPException:
            connection.close()
            LOCAL.connection = None
            if attempt:
                raise


def error_of(body):
    text = body.decode('utf-8', 'replace').strip()
    return json.loads(text).get('error', '') if text.startswith('{') else text


def write(db, rp, lines):
    status, body = call('POST', '/write?' + urllib.parse.urlencode({'db': db, 'rp': rp}), '\n'.join(lines).encode())
    return '' if status in (200, 204) else 'write answered %d %s' % (status, error_of(body))


def node_stats(task_id):
    status, body = call('GET', '/tasks/%s?script-format=raw' % task_id)
    return ((json.loads(body) if status == 200 else {}).get('stats') or {}).get('node-stats') or {}


def drain(task_id):
    """Wait until all written points went through the task: a sentinel written after them was handed
    out, every edge is empty by the node counters, each post arrived, and nothing moves any more.
    """
    with LOCK:
        number = next(SENTINEL_NUMBERS)
        write(SENTINEL, 'autogen', ['s v=1 %d' % number])
    moved = time.monotonic()
    quiet = 0
    last = None
    seen = False
    while time.monotonic() < moved + DEADLINE:
        seen = seen or node_stats(SENTINEL).get('stream0', {}).get('collected', 0) >= number
        nodes = node_stats(task_id)
        emitted = sum(counters.get('emitted', 0) for counters in nodes.values())
        taken = sum(counters.get('collected', 0) for node, counters in nodes.items() if node != 'stream0')
        posts = sum(counters.get('collected', 0) for node, counters in nodes.items() if node.startswith('http_post'))
        got = len(CAPTURE.received(task_id))
        now = (emitted, taken, got, [counters.get('errors') for _, counters in sorted(nodes.items())])
        quiet = quiet + 1 if seen and now == last else 0
        if now != last:
            moved = time.monotonic()
        last = now
        if quiet >= 2 and nodes and emitted == taken and posts == got:
            return nodes
        time.sleep(0.012)
    raise TimeoutError('the task has not drained, and nothing has moved for %d s: %s' % (DEADLINE, last))


def observe(case, task_id):
    """Run one case; returns the observed expectations."""
    base = '%s/%s' % (CAPTURE.url, task_id)
    out = {}

    def hide(text):
        return text.replace(base, '{{CAPTURE}}').replace(task_id, '{{TASK}}')

    task = {'id': task_id, 'type': 'stream', 'status': 'enabled'}
    if not case.get('no_dbrp'):
        task['dbrps'] = [{'db': case['db'], 'rp': case['rp']}] + case.get('dbrps', [])
    if case.get('vars'):
        task['vars'] = case['vars']
    status = 200
    if case.get('template'):
        task['template-id'] = 'tpl_' + task_id
        script = case['template']['script'].replace('{{CAPTURE}}', base)
        status, body = call('POST', '/templates', {'id': 'tpl_' + task_id, 'type': 'stream', 'script': script})
        if status == 200 and 'template_vars' in case.get('check', ()):
            out['template_vars'] = json.loads(body)['vars']
    else:
        task['script'] = case['script'].replace('{{CAPTURE}}', base)
    if status == 200:
        status, body = call('POST', '/tasks', task)
    if status != 200:

        def scope(found):
            return found.group(1) + ','.join(sorted(found.group(2).split(',')))  # listed in no fixed order

        return {
            'define_error': {'status': status, 'error': re.sub(r'(Names in scope: )(.*)', scope, hide(error_of(body)))}
        }
    defined = json.loads(body)
    out.update(
        {
            key: hide(defined[key]) if key == 'script' else defined[key]
            for key in ('script', 'vars')
            if key in case.get('check', ())
        }
    )
    if defined.get('error') or not defined.get('executing'):
        out['task_error'] = hide(defined.get('error', ''))
        return out
    for points in case.get('writes') or [{'db': case['db'], 'rp': case['rp'], 'lines': case['input']}]:
        out['write_error'] = out.get('write_error', '') or write(points['db'], points['rp'], points['lines'])
    if not out['write_error']:
        del out['write_error']
    nodes = drain(task_id)
    out['final'] = {}
    for output in case['outputs']:
        status, body = call('GET', '/tasks/%s/%s' % (task_id, output))
        out['final'][output] = (json.loads(body).get('series') or []) if status == 200 else ['status %d' % status]
    if case.get('stop'):  # stopping waits for the nodes to finish
        call('PATCH', '/tasks/' + task_id, {'status': 'disabled'})
    posts = [(post.path.split('/', 2)[2], post.json) for post in CAPTURE.received(task_id)]
    out['emitted'] = {
        output: [posted.get('series') or [] for posted_to, posted in posts if posted_to == output]
        for output in case['outputs']
    }
    if 'node_stats' in case:
        out['node_stats'] = {
            key: {'errors': counters['errors']} for key, counters in sorted(nodes.items()) if counters.get('errors')
        }
    return out


def is_close(want, got):
    if isinstance(want, str) and isinstance(got, str) and want.startswith('invalid '):
        return same_mistake(want, got)
    if isinstance(want, list) and isinstance(got, list):
        return len(want) == len(got) and all(map(is_close, want, got, strict=True))
    if isinstance(want, dict) and isinstance(got, dict):
        return want.keys() == got.keys() and all(is_close(want[key], got[key]) for key in want)
    if (
        isinstance(want, float)
        and isinstance(got, (int, float))
        or isinstance(got, float)
        and isinstance(want, (int, float))
    ):
        return (
            math.isclose(want, got, rel_tol=1e-9, abs_tol=1e-300)
            and not isinstance(want, bool)
            and not isinstance(got, bool)
        )
    return type(want) is type(got) and want == got


def without_empty_values(series):
    return (
        {key: value for key, value in series.items() if value not in (None, {}, [])}
        if isinstance(series, dict)
        else series
    )


def group_of(result):
    return json.dumps(
        [[series.get('name', ''), series.get('tags') or {}] for series in result if isinstance(series, dict)],
        sort_keys=True,
    )


def match_in_any_order(want, got, what):
    """Returns '' or the first difference."""
    left = list(got)
    for wanted in want:
        hit = next((index for index, actual in enumerate(left) if is_close(wanted, actual)), None)
        if hit is None:
            key = group_of(wanted if isinstance(wanted, list) else [wanted])
            near = [
                actual for actual in left if group_of(actual if isinstance(actual, list) else [actual]) == key
            ] or left
            return '%s: want %s, have %s' % (what, json.dumps(wanted)[:400], json.dumps(near[:1])[:400])
        left.pop(hit)
    return '%s: %d more than wanted, first %s' % (what, len(left), json.dumps(left[0])[:400]) if left else ''


def match_in_order(want, got, what):
    """Compares the results of each group in order. Returns '' or the first difference."""
    for group in dict.fromkeys(map(group_of, want + got)):
        wanted_results = [result for result in want if group_of(result) == group]
        actual_results = [result for result in got if group_of(result) == group]
        for index, (wanted, actual) in enumerate(itertools.zip_longest(wanted_results, actual_results)):
            if not is_close(wanted, actual):
                return '%s group %s #%d: want %s, have %s' % (what, group, index, shown(wanted), shown(actual))
    return ''


def results_of(observation, key, output):
    """`final` has a list of series for an output, and `emitted` a list of such lists."""
    results = (observation.get(key) or {}).get(output, [])
    if key == 'emitted':
        return [[without_empty_values(series) for series in result] for result in results]
    return [without_empty_values(series) for series in results]


def compare(case, got):
    """Returns '' or the first difference."""
    want = case['expect'] | {key: case[key] for key in ('define_error', 'node_stats') if key in case}
    for key in sorted(want | got):
        if key not in ('final', 'emitted'):
            if not is_close(want.get(key), got.get(key)):
                return '%s: want %s, have %s' % (key, shown(want.get(key)), shown(got.get(key)))
            continue
        matcher = match_in_any_order if key == 'final' or case['compare'] == 'multiset' else match_in_order
        for output in sorted((want.get(key) or {}) | (got.get(key) or {})):
            difference = matcher(results_of(want, key, output), results_of(got, key, output), key + '.' + output)
            if difference:
                return difference
    return ''


def run_case(item):
    index, (name, case) = item
    task_id = '%s_%d' % (RUN, index)
    try:
        return name, compare(case, observe(case, task_id))
    except Exception as error:  # a broken peer must not stop the run
        return name, 'exception %r' % error
    finally:
        with contextlib.suppress(OSError, http.client.HTTPException):
            call('DELETE', '/tasks/' + task_id)
            if 'template' in case:
                call('DELETE', '/templates/tpl_' + task_id)


def main():
    global ARGS
    parser = argparse.ArgumentParser()
    parser.add_argument('--url', required=True)
    parser.add_argument('--filter', default='')
    parser.add_argument('--expected', action='append')
    parser.add_argument('--jobs', type=int, default=4)
    parser.add_argument('dir')
    ARGS = parser.parse_args()
    ARGS.host = urllib.parse.urlparse(ARGS.url).netloc
    cases = corpus.load(ARGS.dir, ARGS.filter)
    began = time.time()
    where = [{'db': SENTINEL, 'rp': 'autogen'}]
    call(
        'POST',
        '/tasks',
        {'id': SENTINEL, 'type': 'stream', 'status': 'enabled', 'dbrps': where, 'script': "stream|from()|httpOut('s')"},
    )
    with ThreadPoolExecutor(ARGS.jobs) as pool:
        results = dict(pool.map(run_case, enumerate(cases)))
    call('DELETE', '/tasks/' + SENTINEL)
    print('took %.1f s' % (time.time() - began))
    sys.exit(corpus.verdict(results, corpus.expected(ARGS.expected)))


if __name__ == '__main__':
    main()
