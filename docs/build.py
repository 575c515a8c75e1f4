#!/usr/bin/env python3
"""Builds the docs into a site with search in target/docs/site, and checks the links of the result.

mdBook takes only Markdown from one folder. So this copies the pages of SUMMARY.md into one, in the
layout of the repository, and adds a page for each file or folder that they link to.
"""

import html
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BOOK = ROOT / 'target/docs'
LINK = re.compile(r'(?<=\]\()[^):#]+(?=[)#])')


def install_mdbook():
    """Returns the program, or exits after the installer has said how to get it."""
    installer = subprocess.run([ROOT / 'e2e/install/tools.sh', 'mdbook'], stdout=subprocess.PIPE, text=True)
    if installer.returncode != 0:
        sys.exit(installer.returncode)
    return Path(installer.stdout.strip()) / 'mdbook'


def page_of(path):
    return path if path.suffix == '.md' else path.with_name(path.name + '.md')


def is_picture(path):
    return path.parent == ROOT / 'docs/pictures'


def render(path):
    """The Markdown that shows a page, a folder or a source file."""
    if path.suffix == '.md':
        return path.read_text()
    title = '# %s\n\n' % path.relative_to(ROOT)
    if path.is_dir():
        return title + ''.join(f'- [{name}]({path.name}/{name})\n' for name in sorted(os.listdir(path)))
    return f'{title}````{path.suffix[1:]}\n{path.read_text()}````\n'


def copy_page(path):
    """Writes the page of a path into the book, and returns the paths that it links to."""
    linked = []

    def relink(link):
        target = (path.parent / link[0]).resolve()
        if not target.exists():
            sys.exit(f'{path.relative_to(ROOT)} links to {link[0]}, which does not exist')
        if is_picture(target):
            return link[0]
        linked.append(target)
        return os.path.relpath(page_of(target), path.parent)

    copy = BOOK / 'src' / page_of(path).relative_to(ROOT)
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(LINK.sub(relink, render(path)))
    return linked


def copy_book():
    shutil.rmtree(BOOK, ignore_errors=True)
    shutil.copytree(ROOT / 'docs/pictures', BOOK / 'src/docs/pictures')
    for name in ['book.toml', 'wide.css']:
        shutil.copy(ROOT / 'docs' / name, BOOK)
    contents = ROOT / 'docs/SUMMARY.md'
    listed = copy_page(contents)
    others = [contents]
    waiting = list(listed)
    while waiting:
        new = set(copy_page(waiting.pop())) - set(listed) - set(others)
        others += new
        waiting += new
    summary = LINK.sub(lambda link: os.path.normpath('docs/' + link[0]), contents.read_text())
    summary += '- [Other files]()\n'
    for path in sorted(others):
        summary += f'  - [{path.relative_to(ROOT)}]({page_of(path).relative_to(ROOT)})\n'
    (BOOK / 'src/SUMMARY.md').write_text(summary)


def broken_links(site):
    pages = {page: page.read_text() for page in site.rglob('*.html')}
    for page, text in pages.items():
        content = text.partition('<main>')[2].partition('</main>')[0]
        for link in re.findall(r'<(?:a|img) [^>]*?(?:href|src)="([^":]+)"', content):
            file, _, anchor = html.unescape(link).partition('#')
            target = (page.parent / file).resolve() if file else page
            if not target.is_file() or (anchor and f'id="{anchor}"' not in pages.get(target, '')):
                yield f'{page.relative_to(site)}: the link to {link} is broken'


def main():
    mdbook = install_mdbook()
    copy_book()
    subprocess.run([mdbook, 'build', BOOK], check=True)
    site = (BOOK / 'site').resolve()
    if broken := list(broken_links(site)):
        sys.exit('\n'.join(broken))
    print('Open', site / 'index.html')


main()
