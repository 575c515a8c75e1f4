"""The cases of a corpus and the lists that say which of them are expected to differ.

A corpus is a folder of AREA.json files, each a list of cases; a case is called AREA__NAME.
A list has a line per case, `AREA__NAME  reason`; `#` starts a comment. A listed case that passes
is a failure, so that the lists stay true.
"""

import glob
import json
import os
import re
from pathlib import Path


def load(folder, pattern=''):
    """(name, case) for every case whose name matches the regular expression, in order."""
    found = []
    for path in sorted(glob.glob(os.path.join(folder, '*.json'))):
        area = os.path.basename(path)[:-5]
        found += [('%s__%s' % (area, case['name']), case) for case in json.loads(Path(path).read_text())]
    return [(name, case) for name, case in found if re.search(pattern, name)]


def expected(paths):
    """Name -> reason, from the lists."""
    listed = {}
    for path in paths or ():
        for line in Path(path).read_text().splitlines():
            name, _, reason = line.split('#', 1)[0].strip().partition(' ')
            if name:
                listed[name] = reason.strip() or 'no reason given'
    return listed


def verdict(results, listed):
    """Prints failures that are not listed and listed cases that pass; counts. No case at all is a
    failure.

    `results`: name -> the difference, or ''.
    """
    failed = 0
    for name, difference in results.items():
        if difference and name not in listed:
            print('FAIL %s :: %s' % (name, difference.replace('\n', '\\n')), flush=True)
            failed += 1
        if not difference and name in listed:
            print('FAIL %s :: passes, but is listed as "%s": take it off the list' % (name, listed[name]), flush=True)
            failed += 1
    differ = sum(bool(difference) and name in listed for name, difference in results.items())
    print('%d as recorded, %d as listed' % (sum(not difference for difference in results.values()), differ))
    print('%d passed, %d failed' % (len(results) - failed, failed))
    return 1 if failed or not results else 0
