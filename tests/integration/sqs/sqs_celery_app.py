"""A Celery application whose broker is SQS at BROKER_URL.

Run as a program, it asks for one task.
"""

import os

import celery

app = celery.Celery("sqs", broker=os.environ["BROKER_URL"])
app.conf.broker_transport_options = {
    "is_secure": False,
    "region": "eu-west-1",
    "wait_time_seconds": 5,
    "polling_interval": 0.1,
}
app.conf.worker_enable_remote_control = False


@app.task(name="add")
def add(left, right):
    print(f"the sum is {left + right}", flush=True)


if __name__ == "__main__":
    add.delay(2, 3)
