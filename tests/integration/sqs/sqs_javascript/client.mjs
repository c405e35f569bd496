// Amazon's SDK for JavaScript, unmodified, at the endpoint that is given.
// It checks the digests of all that it sends and receives.
import assert from 'node:assert/strict'

import * as sdk from '@aws-sdk/client-sqs'

const sqs = new sdk.SQSClient({
  endpoint: process.argv[2],
  region: 'eu-west-1',
  credentials: {accessKeyId: 'any', secretAccessKey: 'key'},
  maxAttempts: 1
})

/** ask('SendMessage', {...}) */
const ask = (action, fields = {}) => sqs.send(new sdk[`${action}Command`](fields))

async function messages () {
  const {QueueUrl} = await ask('CreateQueue', {
    QueueName: 'orders', Attributes: {VisibilityTimeout: '60'}, tags: {team: 'shop'}
  })
  assert.equal((await ask('GetQueueUrl', {QueueName: 'orders'})).QueueUrl, QueueUrl)
  assert.deepEqual((await ask('ListQueues')).QueueUrls, [QueueUrl])
  assert.deepEqual((await ask('ListQueueTags', {QueueUrl})).Tags, {team: 'shop'})
  const MessageAttributes = {
    colour: {DataType: 'String', StringValue: 'röd'},
    weight: {DataType: 'Number.float', StringValue: '1.50'},
    raw: {DataType: 'Binary', BinaryValue: new Uint8Array([0, 255])}
  }
  const MessageBody = '<a&b>\r\n"ü" 🐇'
  const sent = await ask('SendMessage', {QueueUrl, MessageBody, MessageAttributes})
  const {Messages: [got]} = await ask('ReceiveMessage', {
    QueueUrl, WaitTimeSeconds: 20, MessageAttributeNames: ['All'],
    MessageSystemAttributeNames: ['All']
  })
  assert.equal(got.Body, MessageBody)
  assert.equal(got.MessageId, sent.MessageId)
  assert.equal(got.MD5OfMessageAttributes, sent.MD5OfMessageAttributes)
  assert.equal(got.Attributes.ApproximateReceiveCount, '1')
  assert.deepEqual(got.MessageAttributes, MessageAttributes)
  await ask('ChangeMessageVisibility', {
    QueueUrl, ReceiptHandle: got.ReceiptHandle, VisibilityTimeout: 0
  })
  const {Messages: [again]} = await ask('ReceiveMessage', {QueueUrl, WaitTimeSeconds: 20})
  await ask('DeleteMessage', {QueueUrl, ReceiptHandle: again.ReceiptHandle})
  assert.equal((await ask('ReceiveMessage', {QueueUrl})).Messages, undefined)
}

async function batches () {
  const {QueueUrl} = await ask('CreateQueue', {QueueName: 'batches'})
  const sent = await ask('SendMessageBatch', {
    QueueUrl,
    Entries: [{Id: 'good', MessageBody: '1'}, {Id: 'bad', MessageBody: '2', DelaySeconds: 901}]
  })
  assert.deepEqual(sent.Successful.map(one => one.Id), ['good'])
  assert.deepEqual(sent.Failed.map(one => [one.Id, one.Code]), [['bad', 'InvalidParameterValue']])
  const {Messages} = await ask('ReceiveMessage', {
    QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20
  })
  const removed = await ask('DeleteMessageBatch', {
    QueueUrl,
    Entries: Messages.map((one, place) => ({Id: `${place}`, ReceiptHandle: one.ReceiptHandle}))
  })
  assert.deepEqual(removed.Successful, [{Id: '0'}])
  await ask('PurgeQueue', {QueueUrl})
  await ask('DeleteQueue', {QueueUrl})
}

async function deadLetters () {
  const dead = await ask('CreateQueue', {QueueName: 'dead'})
  const {Attributes: {QueueArn}} = await ask('GetQueueAttributes', {
    QueueUrl: dead.QueueUrl, AttributeNames: ['QueueArn']
  })
  const {QueueUrl} = await ask('CreateQueue', {
    QueueName: 'work',
    Attributes: {RedrivePolicy: JSON.stringify({deadLetterTargetArn: QueueArn, maxReceiveCount: 1})}
  })
  await ask('SendMessage', {QueueUrl, MessageBody: 'poison'})
  await ask('ReceiveMessage', {QueueUrl, WaitTimeSeconds: 20, VisibilityTimeout: 0})
  assert.equal((await ask('ReceiveMessage', {QueueUrl})).Messages, undefined)
  const {queueUrls} = await ask('ListDeadLetterSourceQueues', {QueueUrl: dead.QueueUrl})
  assert.deepEqual(queueUrls, [QueueUrl])
  await ask('StartMessageMoveTask', {SourceArn: QueueArn})
  const {Messages: [back]} = await ask('ReceiveMessage', {QueueUrl, WaitTimeSeconds: 20})
  assert.equal(back.Body, 'poison')
  const {Results: [task]} = await ask('ListMessageMoveTasks', {SourceArn: QueueArn})
  assert.equal(task.ApproximateNumberOfMessagesMoved, 1)
}

async function errors () {
  await assert.rejects(ask('GetQueueUrl', {QueueName: 'none'}), sdk.QueueDoesNotExist)
  const {QueueUrl} = await ask('CreateQueue', {QueueName: 'errors'})
  await assert.rejects(
    ask('CreateQueue', {QueueName: 'errors', Attributes: {DelaySeconds: '1'}}), sdk.QueueNameExists)
  await assert.rejects(ask('SendMessageBatch', {QueueUrl, Entries: []}), sdk.EmptyBatchRequest)
  await assert.rejects(
    ask('DeleteMessage', {QueueUrl, ReceiptHandle: 'x'}), sdk.ReceiptHandleIsInvalid)
}

for (const step of [messages, batches, deadLetters, errors]) await step()
sqs.destroy()
console.log('all answers were right')
