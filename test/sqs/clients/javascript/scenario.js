// Runs the commands of ../README.md with the AWS SDK for JavaScript and sqs-consumer.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { NotFoundException, SNS } from "@aws-sdk/client-sns";
import { QueueDoesNotExist, SQS } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";

const sqs = new SQS({ endpoint: process.env.AWS_ENDPOINT_URL });
const sns = new SNS({ endpoint: process.env.AWS_ENDPOINT_URL });
const BODY = "Grüße <&> + 100%\r\n😀";

/** @param {string} name */
const kindOf = (name) => (name.endsWith(".fifo") ? { FifoQueue: "true", ContentBasedDeduplication: "true" } : {});

/** @param {string} name */
const groupOf = (name) => (name.endsWith(".fifo") ? { MessageGroupId: "g" } : {});

/** @param {() => Promise<boolean>} condition */
async function until(condition) {
  while (!(await condition())) await sleep(50);
}

/**
 * @param {string} QueueUrl
 * @param {string} name
 */
async function attribute(QueueUrl, name) {
  return (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: [name] })).Attributes[name];
}

/** @param {string} QueueUrl */
async function receive(QueueUrl) {
  const all = { MessageSystemAttributeNames: ["All"], MessageAttributeNames: ["All"] };
  return (await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20, ...all })).Messages;
}

/** @param {string} QueueName */
async function tour(QueueName) {
  const [kind, group] = [kindOf(QueueName), groupOf(QueueName)];
  const dead = (await sqs.createQueue({ QueueName: `dead-${QueueName}`, Attributes: kind })).QueueUrl;
  const SourceArn = await attribute(dead, "QueueArn");
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: SourceArn, maxReceiveCount: 2 });
  const { QueueUrl } = await sqs.createQueue({ QueueName, Attributes: { ...kind, RedrivePolicy }, tags: { a: "1" } });
  equal((await sqs.getQueueUrl({ QueueName })).QueueUrl, QueueUrl);
  deepEqual((await sqs.listQueues({ QueueNamePrefix: QueueName })).QueueUrls, [QueueUrl]);
  deepEqual((await sqs.listDeadLetterSourceQueues({ QueueUrl: dead })).queueUrls, [QueueUrl]);
  await sqs.setQueueAttributes({ QueueUrl, Attributes: { VisibilityTimeout: "3600" } });
  equal(await attribute(QueueUrl, "VisibilityTimeout"), "3600");
  await sqs.tagQueue({ QueueUrl, Tags: { b: "2" } });
  await sqs.untagQueue({ QueueUrl, TagKeys: ["a"] });
  deepEqual((await sqs.listQueueTags({ QueueUrl })).Tags, { b: "2" });

  const MessageAttributes = {
    text: { DataType: "String", StringValue: "é" },
    bytes: { DataType: "Binary", BinaryValue: new Uint8Array([0, 255]) },
  };
  await sqs.sendMessage({ QueueUrl, MessageBody: BODY, MessageAttributes, ...group });
  await sqs.sendMessageBatch({ QueueUrl, Entries: ["two", "three"].map((b) => ({ Id: b, MessageBody: b, ...group })) });
  let messages = await receive(QueueUrl);
  equal(messages.map((m) => m.Body).join(), `${BODY},two,three`);
  deepEqual(messages[0].MessageAttributes, MessageAttributes);
  let Entries = messages.map((m) => ({ Id: m.MessageId, ReceiptHandle: m.ReceiptHandle, VisibilityTimeout: 0 }));
  equal((await sqs.changeMessageVisibilityBatch({ QueueUrl, Entries })).Successful.length, 3);
  messages = await receive(QueueUrl);
  equal(messages.map((m) => m.Attributes.ApproximateReceiveCount).join(), "2,2,2");
  const handles = Object.fromEntries(messages.map((m) => [m.Body, m.ReceiptHandle]));
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle: handles[BODY] });
  Entries = Object.entries({ good: handles.two, bad: "made-up" }).map(([Id, ReceiptHandle]) => ({ Id, ReceiptHandle }));
  equal((await sqs.deleteMessageBatch({ QueueUrl, Entries })).Failed.map((f) => f.Id).join(), "bad");

  await sqs.changeMessageVisibility({ QueueUrl, ReceiptHandle: handles.three, VisibilityTimeout: 0 });
  await until(async () => (await attribute(dead, "ApproximateNumberOfMessages")) === "1");
  await sqs.startMessageMoveTask({ SourceArn });
  await until(async () => (await sqs.listMessageMoveTasks({ SourceArn })).Results[0].Status === "COMPLETED");
  equal((await receive(QueueUrl))[0].Body, "three");
  await sqs.sendMessage({ QueueUrl, MessageBody: "purged", ...group });
  await sqs.purgeQueue({ QueueUrl });
  equal(await attribute(QueueUrl, "ApproximateNumberOfMessages"), "0");
  await sqs.deleteQueue({ QueueUrl });
  await rejects(sqs.getQueueUrl({ QueueName }), QueueDoesNotExist);
  return "toured and moved";
}

/**
 * @param {string} QueueUrl
 * @param {...string} bodies
 */
async function send(QueueUrl, ...bodies) {
  if (bodies.length === 1) {
    await sqs.sendMessage({ QueueUrl, MessageBody: bodies[0] });
  } else {
    const Entries = bodies.map((MessageBody, i) => ({ Id: `${i}`, MessageBody }));
    equal((await sqs.sendMessageBatch({ QueueUrl, Entries })).Successful.length, bodies.length);
  }
  return "sent";
}

/** @param {string} QueueName */
async function work(QueueName) {
  const { QueueUrl } = await sqs.createQueue({ QueueName, Attributes: kindOf(QueueName) });
  for (const MessageBody of ["one", "flaky", "three"]) {
    await sqs.sendMessage({ QueueUrl, MessageBody, ...groupOf(QueueName) });
  }
  const completed = new Set();
  const consumer = Consumer.create({
    sqs,
    queueUrl: QueueUrl,
    messageSystemAttributeNames: ["ApproximateReceiveCount"],
    terminateVisibilityTimeout: true,
    suppressFifoWarning: true,
    async handleMessage(message) {
      if (message.Body === "flaky" && message.Attributes.ApproximateReceiveCount === "1") throw new Error("flaky");
      completed.add(message.Body);
      return message;
    },
  });
  consumer.start(); // it has no listener for "error" events, so a failed request ends the program
  await until(async () => completed.size === 3);
  return [...completed].sort().join(" ");
}

/** @param {string} Name */
async function fanout(Name) {
  const { TopicArn } = await sns.createTopic({ Name, Tags: [{ Key: "a", Value: "1" }] });
  deepEqual((await sns.listTopics()).Topics, [{ TopicArn }]);
  deepEqual((await sns.listTagsForResource({ ResourceArn: TopicArn })).Tags, [{ Key: "a", Value: "1" }]);
  deepEqual((await sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions, []);
  const subscribe = async (QueueName, Attributes) => {
    const { QueueUrl } = await sqs.createQueue({ QueueName });
    await sns.subscribe({ TopicArn, Protocol: "sqs", Endpoint: await attribute(QueueUrl, "QueueArn"), Attributes });
    return QueueUrl;
  };
  const audit = await subscribe("audit", {});
  const billing = await subscribe("billing", { RawMessageDelivery: "true", FilterPolicy: '{"amount": [120]}' });
  equal((await sns.getTopicAttributes({ TopicArn })).Attributes.SubscriptionsConfirmed, "2");

  const MessageAttributes = { amount: { DataType: "Number", StringValue: "120" } };
  await sns.publish({ TopicArn, Message: BODY, MessageAttributes });
  await sns.publish({ TopicArn, Message: "two" });
  const [raw, ...others] = await receive(billing);
  deepEqual([raw.Body, raw.MessageAttributes, others], [BODY, MessageAttributes, []]);
  equal((await receive(audit)).map((m) => JSON.parse(m.Body).Message).join(), `${BODY},two`);
  await sns.deleteTopic({ TopicArn });
  await rejects(sns.publish({ TopicArn, Message: BODY }), NotFoundException);
  return "fanned out";
}

/**
 * @param {string} TopicArn
 * @param {...string} bodies
 */
async function publish(TopicArn, ...bodies) {
  if (bodies.length === 1) {
    await sns.publish({ TopicArn, Message: bodies[0] });
  } else {
    const PublishBatchRequestEntries = bodies.map((Message, i) => ({ Id: `${i}`, Message }));
    equal((await sns.publishBatch({ TopicArn, PublishBatchRequestEntries })).Successful.length, bodies.length);
  }
  return "published";
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...parameters] = line.split(" ");
  console.log(await { tour, send, work, fanout, publish }[command](...parameters));
}
process.exit();
