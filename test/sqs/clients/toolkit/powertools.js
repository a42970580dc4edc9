// Parses the notifications of a standard and a FIFO topic with Powertools for AWS Lambda.
import { deepEqual } from "node:assert/strict";
import { SnsSqsNotificationSchema } from "@aws-lambda-powertools/parser/schemas/sns";
import { SNS } from "@aws-sdk/client-sns";
import { SQS } from "@aws-sdk/client-sqs";

const { AWS_ENDPOINT_URL: endpoint, KIND } = process.env;
const [sns, sqs] = [new SNS({ endpoint }), new SQS({ endpoint })];
const { QueueUrl } = await sqs.createQueue({ QueueName: "billing" });
const { QueueArn } = (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["QueueArn"] })).Attributes;
const topics = { orders: {}, "orders.fifo": { FifoTopic: "true", ContentBasedDeduplication: "true" } };
for (const [Name, Attributes] of Object.entries(topics)) {
  const { TopicArn } = await sns.createTopic({ Name, Attributes });
  const { SubscriptionArn } = await sns.subscribe({ TopicArn, Protocol: "sqs", Endpoint: QueueArn });
  const AttributeValue = JSON.stringify({ type: [KIND] });
  await sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName: "FilterPolicy", AttributeValue });
  const MessageAttributes = { type: { DataType: "String", StringValue: KIND } };
  await sns.publish({ TopicArn, Message: KIND, MessageGroupId: "g", MessageAttributes });
  const [{ Body, ReceiptHandle }] = (await sqs.receiveMessage({ QueueUrl })).Messages;
  const parsed = SnsSqsNotificationSchema.parse(JSON.parse(Body));
  deepEqual([parsed.TopicArn, parsed.Message], [TopicArn, KIND]);
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
}
console.log("handled", KIND);
