"""Makes a boto3 client for a broker's SQS port."""

import boto3
import botocore.config


def client_of(broker):
    return boto3.client(
        "sqs",
        endpoint_url=f"http://127.0.0.1:{broker.ports['sqs']}",
        region_name="eu-west-1",
        aws_access_key_id="any",
        aws_secret_access_key="key",
        config=botocore.config.Config(
            retries={"max_attempts": 0}, read_timeout=60
        ),
    )
