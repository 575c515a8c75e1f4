"""The options that all benchmarks share, and the table in which they show and judge figures."""

import argparse
import json
import os
import pathlib

RECORDED = pathlib.Path(__file__).with_name('counts.json')
TOLERANCE = 0.1  # the share by which a count may exceed its recorded value


def option_parser(description):
    parser = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, description=description)
    parser.add_argument('--programs', required=True, help='directory of kapacitord')
    parser.add_argument('--data', help='where data directories are created')
    return parser


class Report:
    """A table in Markdown, printed row by row. `status` is the exit status of the benchmark."""

    def __init__(self):
        self.status = 0
        print('| measure | value | target | |\n|---|---|---|---|', flush=True)

    def show(self, what, value):
        """For a figure that depends on the machine, such as a time or a rate."""
        print('| %s | %s | | |' % (what, value), flush=True)

    def require(self, what, value, target, is_met):
        print('| %s | %s | %s | %s |' % (what, value, target, 'met' if is_met else '**missed**'), flush=True)
        if not is_met:
            self.status = 1

    def equal(self, what, value, expected):
        self.require(what, value, expected, value == expected)

    def ratio(self, what, value, base, at_most):
        """Compares two figures of the same run."""
        if base > 0:
            self.require(what, '%.3g' % (value / base), '≤ %g' % at_most, value <= at_most * base)
        else:
            self.require(what, 'nothing to compare with', '≤ %g' % at_most, False)

    def count(self, what, value):
        """Compares instructions or bytes with their recorded value. UPDATE=1 records them."""
        recorded = json.loads(RECORDED.read_text())
        value = round(value, 1) if value < 100 else round(value)
        if os.environ.get('UPDATE') == '1' and value > 0:
            RECORDED.write_text(json.dumps(recorded | {what: value}, indent=2, sort_keys=True) + '\n')
            self.show(what, '%s, recorded in place of %s' % (value, recorded.get(what, 'nothing')))
        elif what in recorded:
            target = '≤ %s + %.0f %%' % (recorded[what], 100 * TOLERANCE)
            self.require(what, value, target, 0 < value <= recorded[what] * (1 + TOLERANCE))
        else:
            self.require(what, value, 'none: record it with UPDATE=1', False)
