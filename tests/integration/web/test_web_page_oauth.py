"""The web page's login at an identity provider, with an authorization code and PKCE."""

from selenium.common.exceptions import WebDriverException

import leveret_broker
from oauth_decisions import CHAIN, MANAGER
from oauth_provider import PATIENT, Key, Provider
from page_case import PageCase

BUTTON = "Log in with single sign-on"


class SingleSignOn(PageCase):
    def setUp(self):
        self.provider = Provider([Key("first")])
        self.provider.claims = {"scope": MANAGER}
        self.addCleanup(self.provider.close)
        self.settings = (
            *PageCase.settings, *CHAIN, *PATIENT, "auth_oauth2.resource_server_id=rabbitmq",
            f"auth_oauth2.issuer={self.provider.url}", "management.oauth_enabled=true",
            "management.oauth_client_id=page", "management.oauth_scopes=openid broker",
            "management.oauth_authorization_endpoint_params.audience=rabbitmq")
        super().setUp()

    def stored_login(self):
        return self.browser.driver.execute_script("return sessionStorage['leveret.login']")

    def leave_by(self, button, text):
        """Clicks, and waits until the browser is back from the provider and the page says it."""
        def is_back():
            try:
                return (self.browser.driver.execute_script("return !window.hasLeft") and
                        text in self.browser.text)
            except WebDriverException:
                return False  # The browser is between two documents.

        self.browser.driver.execute_script("window.hasLeft = true")
        self.browser.click(button)
        self.browser.until(is_back, f"no {text!r}")

    def test_login_refresh_and_logout(self):
        page, provider = self.browser, self.provider
        self.queue("tasks")
        provider.lifetime = 2
        page.driver.get(f"{self.home}/#/queues/%2F/tasks")
        page.reads(BUTTON)
        self.assertNotIn("Password", page.text)
        self.leave_by(BUTTON, "This queue has no consumers.")
        self.assertEqual("ann", page.first(".user").text)
        self.assertEqual(f"{self.home}/#/queues/%2F/tasks", page.driver.current_url)
        asked, = provider.asked("authorize")
        self.assertEqual(
            ("page", "openid broker", "rabbitmq", f"{self.home}/js/oidc-oauth/login-callback.html"),
            (asked["client_id"], asked["scope"], asked["audience"], asked["redirect_uri"]))
        self.assertRegex(asked["nonce"], "^[-_a-zA-Z0-9]{43}$")

        first = self.stored_login()
        page.until(lambda: self.stored_login() != first, "the token is not refreshed")
        provider.lifetime = 3600
        page.driver.refresh()
        page.reads("This queue has no consumers.")
        self.leave_by("Log out", BUTTON)
        self.assertEqual("the-id-token", provider.asked("logout")[0]["id_token_hint"])
        self.assertIsNone(self.stored_login())

    def test_failures_are_explained(self):
        page, provider = self.browser, self.provider
        page.driver.get(f"{self.home}/js/oidc-oauth/login-callback.html?code=theirs&state=theirs")
        page.reads("The login was not started in this tab.")
        self.assertEqual([], provider.asked("token"))
        provider.denies = True
        self.leave_by(BUTTON, "The identity provider replies: access_denied")
        provider.denies = False
        provider.id_token = provider.keys[0].token(nonce="of another login")
        self.leave_by(BUTTON, "The identity provider has replied to another login.")
        provider.id_token = "opaque"
        provider.claims = {"aud": "other"}
        self.leave_by(BUTTON, "The broker rejects the token.")
        provider.claims = {}
        self.leave_by(BUTTON, "Not management user")
        self.assertIsNone(self.stored_login())


if __name__ == "__main__":
    leveret_broker.main()
