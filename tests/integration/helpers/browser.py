"""Debian's Chromium as a test drives it: by what a user reads and clicks.

Each wait ends as soon as it may; only what hangs meets its limit.
"""

import atexit
import contextlib
import functools
import os
import re
import tempfile
import types

from selenium import webdriver
from selenium.common.exceptions import (
    StaleElementReferenceException, TimeoutException)
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.file_detector import UselessFileDetector
from selenium.webdriver.support.ui import WebDriverWait

from leveret_broker import spawn

HANGS_S = 300
# This build has Chromium's engine without its toolbars, which cost more than the page does.
PROGRAM = "/usr/bin/chromium-headless-shell"
WINDOW_SIZE = (1200, 1000)
ARGUMENTS = (
    "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update",
    "--disable-sync", "--disable-dev-shm-usage", "--window-size={},{}".format(*WINDOW_SIZE),
    # It ends with the driver, however that ends.
    "--remote-debugging-pipe",
)


def start_driver(case):
    """Returns its port. It takes a free one for IPv6, and ends if IPv4 has that one in use."""
    for _ in range(5):
        service = spawn(["chromedriver", "--port=0"], stdout=-1, text=True)
        case.addCleanup(service.stdout.close)
        case.addCleanup(service.wait)
        case.addCleanup(service.terminate)
        for line in service.stdout:
            if found := re.search(r"started successfully on port (\d+)", line):
                return found[1]
    raise AssertionError("chromedriver does not start")


class Browser:
    """One window with a profile of its own, gone when the case ends."""

    def __init__(self, case):
        profile = tempfile.TemporaryDirectory(
            prefix="leveret-browser-", ignore_cleanup_errors=True)
        case.addCleanup(profile.cleanup)
        options = webdriver.ChromeOptions()
        options.binary_location = PROGRAM
        options.set_capability("browserName", "chrome-headless-shell")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        for argument in (*ARGUMENTS, f"--user-data-dir={profile.name}"):
            options.add_argument(argument)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")
        port = start_driver(case)
        self.driver = webdriver.Remote(f"http://127.0.0.1:{port}",
                                       options=options)
        case.addCleanup(self.driver.quit)
        # A file that is chosen is read where it is.
        self.driver.file_detector = UselessFileDetector()

    def reset(self):
        """Leaves one blank tab, which has no session storage, and an empty console."""
        driver = self.driver
        used = driver.window_handles
        driver.switch_to.new_window("tab")
        blank = driver.current_window_handle
        for handle in used:
            driver.switch_to.window(handle)
            driver.delete_all_cookies()
            driver.close()
        driver.switch_to.window(blank)
        driver.set_window_size(*WINDOW_SIZE)
        self.errors()

    def until(self, condition, what):
        """Waits for `condition()` to be true, and returns it."""
        wait = WebDriverWait(
            self.driver, HANGS_S, 0.05, [StaleElementReferenceException])
        try:
            return wait.until(lambda _: condition())
        except TimeoutException:
            raise AssertionError(f"{what}; there is:\n{self.text}") from None

    @property
    def text(self):
        """All that can be read."""
        return self.driver.execute_script("return document.body.innerText")

    def reads(self, text):
        """Waits until the page says it."""
        self.until(lambda: text in self.text, f"no {text!r}")

    def reads_no(self, text):
        """Waits until the page says it no more."""
        self.until(lambda: text not in self.text, f"still {text!r}")

    def all(self, selector):
        """What a CSS selector finds at this moment."""
        return self.driver.find_elements(By.CSS_SELECTOR, selector)

    def first(self, selector):
        """Waits until a CSS selector finds something."""
        return self.until(lambda: self.all(selector), selector)[0]

    def click(self, name, within="body"):
        """The button, link or summary of that name."""
        path = (f".//*[self::button or self::a or self::summary]"
                f"[normalize-space()='{name}']")

        def clicked():
            for place in self.all(within):
                for one in place.find_elements(By.XPATH, path):
                    if one.is_displayed() and one.is_enabled():
                        one.click()
                        return True
            return False
        self.until(clicked, f"nothing to click: {name!r}")

    def fill(self, name, text, within="body"):
        """The field of that name."""
        field = self.first(f"{within} [name={name}]")
        field.clear()
        field.send_keys(text)

    def choose(self, label, option):
        """An option of the list with that name."""
        def chosen():
            for one in self.all(f"select[aria-label='{label}'] option"):
                if one.text == option:
                    one.click()
                    return True
            return False
        self.until(chosen, f"no {option!r} in {label!r}")

    def select(self, name, value):
        """Chooses an option in the form's field of that name."""
        def selected():
            for one in self.all(f"select[name={name}] option"):
                if one.get_property("value") == value:
                    one.click()
                    return True
            return False
        self.until(selected, f"no {value!r} in {name!r}")

    def errors(self):
        """What the console has had to say since it was asked last."""
        return [entry["message"] for entry in self.driver.get_log("browser")]


@functools.cache
def _browser_of_process():
    ending = contextlib.ExitStack()
    atexit.register(ending.close)
    return Browser(types.SimpleNamespace(addCleanup=ending.callback))


def blank_tab(case):
    """Returns a browser for this case. Chromium is slow to start, so a process has only one."""
    browser = _browser_of_process()
    case.addCleanup(browser.reset)
    return browser
