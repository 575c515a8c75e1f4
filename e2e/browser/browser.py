"""Drives Chromium with Playwright, saves pictures, and serves a site that is not the cluster's."""

import contextlib
import http.client
import http.server
import io
import os
import pathlib
import threading
import urllib.parse

from PIL import Image

from harness.checks import DEADLINE

PHONE = {'width': 390, 'height': 760}
DESKTOP = {'width': 1000, 'height': 700}
ZONE = 'Europe/Berlin'
PICTURES = 'docs/pictures' if os.environ.get('UPDATE') else 'target/pictures'


class Browser:
    def __init__(self, chromium):
        self.chromium = chromium
        self.complaints = []  # errors of scripts, violations of the content security policy, dialogs

    def open(self, url, viewport=DESKTOP, **options):
        """Opens a page in a new profile. The options are those of Playwright's `new_context`."""
        is_phone = viewport['width'] < 500
        defaults = {'timezone_id': ZONE, 'is_mobile': is_phone, 'has_touch': is_phone, 'device_scale_factor': 1.5}
        page = self.chromium.new_context(viewport=viewport, **{**defaults, **options}).new_page()
        page.set_default_timeout(1000 * DEADLINE)
        page.on('console', self.note_error)
        page.on('pageerror', lambda error: self.complaints.append(str(error)))
        page.on('dialog', self.refuse_dialog)
        page.goto(url)
        return page

    def note_error(self, message):
        if message.type == 'error':
            self.complaints.append(message.text)

    def refuse_dialog(self, dialog):
        self.complaints.append('dialog: ' + dialog.message)
        dialog.dismiss()

    def close_pages(self):
        for context in self.chromium.contexts:
            context.close()

    def clipped(self, page):
        """Describes the parts of a page that cannot be seen in full."""
        return page.evaluate(pathlib.Path(__file__).with_name('clipped.js').read_text())

    def picture(self, page, name):
        """Saves the visible part of a page, with a palette to keep the file small."""
        os.makedirs(PICTURES, exist_ok=True)
        picture = Image.open(io.BytesIO(page.screenshot())).convert('RGB')
        picture.quantize(256, Image.Quantize.MAXCOVERAGE, kmeans=1, dither=Image.Dither.NONE).save(
            os.path.join(PICTURES, name + '.png'), optimize=True
        )


@contextlib.contextmanager
def other_site(html, proxied):
    """Serves `html` at the URL that it yields, and the member at `proxied` below /kapacitor/."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status = 200
            headers = [('Content-Type', 'text/html')]
            body = html.encode()
            if self.path.startswith('/kapacitor/'):
                with contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(proxied).netloc)) as member:
                    request = self.rfile.read(int(self.headers.get('Content-Length') or 0))
                    member.request(self.command, self.path.removeprefix('/kapacitor'), request, dict(self.headers))
                    response = member.getresponse()
                    status = response.status
                    body = response.read()
                    headers = [header for header in response.getheaders() if header[0] != 'transfer-encoding']
            self.send_response(status)
            for header in headers:
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, *_):
            return None

    with http.server.ThreadingHTTPServer(('127.0.2.1', 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield 'http://%s:%d/' % server.server_address
        finally:
            server.shutdown()
