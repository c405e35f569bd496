"""The web page shows MQTT's retained messages and sessions."""

from browser import blank_tab
from leveret_broker import main, needs_own_broker
from mqtt_case import LASTING, MqttCase
from mqtt_wire import Message
from page_case import log_in


@needs_own_broker
class InChromium(MqttCase):
    def test_an_operator_sees_a_session_and_deletes_a_retained_message(self):
        device = self.client("lamp", will=Message("status/lamp", "offline"), properties=LASTING)
        device.subscribe({"commands/lamp/+": 1})
        for topic in ("hall/door", "hall/light"):
            self.publish(device, topic, "<b>on</b>", retain=True)
        browser, home = blank_tab(self), f"http://127.0.0.1:{self.broker.http_port}/#"
        log_in(browser, f"{home}/connections")
        browser.click("lamp")
        for text in ("commands/lamp/+", "status/lamp", "offline", "after a disconnection"):
            browser.reads(text)
        browser.driver.get(f"{home}/queues/%2F/amq.mqtt.retained")
        browser.reads("<b>on</b>")
        browser.click("Delete", within="tbody")
        browser.reads("Delete the retained message of hall/door?")
        browser.click("Delete it")
        browser.reads("The retained message is deleted.")
        browser.reads_no("hall/door")
        browser.reads("hall/light")
        self.assertEqual([], browser.errors())


if __name__ == "__main__":
    main()
