"""The base of the web page's tests: a broker, a client and a browser."""

from browser import blank_tab
from management_api import ManagementCase

# What a page must never take for its own.
HOSTILE = "<img src=x onerror=alert(1)> é/?#%"


def log_in(browser, url, user="guest", password="guest"):
    browser.driver.get(url)
    browser.fill("name", user)
    browser.fill("password", password)
    browser.click("Log in")
    browser.reads("Log out")


class PageCase(ManagementCase):
    """A browser at the page's door; its console stays empty."""

    # Wherever the page stands, it finds its files and its broker.
    settings = ("management.tcp.port=0",
                "management.path_prefix=/some/where")
    api = "/some/where/api"

    def setUp(self):
        super().setUp()
        self.browser = blank_tab(self)
        self.connection = self.connect("shop")
        self.channel = self.connection.channel()
        self.home = f"http://127.0.0.1:{self.broker.http_port}/some/where"

    def open(self, address="#/", user="guest", password="guest"):
        """Logs in at an address."""
        log_in(self.browser, f"{self.home}/{address}", user, password)

    def go(self, address):
        """Opens an address without a reload, as a bookmark does in a tab that is logged in."""
        self.browser.driver.get(f"{self.home}/{address}")

    def queue(self, name, *messages):
        """Declares it and fills it."""
        self.channel.queue_declare(name, durable=True)
        for body in messages:
            self.channel.basic_publish("", name, body)
        return name

    def has_no_errors(self):
        """Nothing went wrong behind the user's back."""
        self.assertEqual([], self.browser.errors())

    def shows_no_markup(self):
        """Checks that no name has become an element."""
        self.assertEqual([], self.browser.all("img"))

    def had_refusal(self, status):
        """Checks that the console has only a request that failed with this status."""
        errors = self.browser.errors()
        self.assertTrue(errors)
        for error in errors:
            self.assertIn(f"status of {status}", error)
