// Deploys a consumer and a publisher of @message-queue-toolkit, whose filter, attributes and tags depend on KIND.
import { SNSClient } from "@aws-sdk/client-sns";
import { SQSClient } from "@aws-sdk/client-sqs";
import { STSClient } from "@aws-sdk/client-sts";
import { MessageHandlerConfigBuilder } from "@message-queue-toolkit/core";
import * as toolkit from "@message-queue-toolkit/sns";
import { z } from "zod";

const { AWS_ENDPOINT_URL: endpoint, KIND } = process.env;
const ignore = () => {};
const dependencies = {
  snsClient: new SNSClient({ endpoint }),
  sqsClient: new SQSClient({ endpoint }),
  stsClient: new STSClient({ endpoint }),
  logger: { debug: ignore, info: ignore, warn: console.error, error: console.error },
  errorReporter: { report: console.error },
  consumerErrorResolver: new toolkit.SnsConsumerErrorResolver(),
};
const schemaOf = (kind) => z.object({ id: z.string(), type: z.literal(kind), timestamp: z.string() });
const messageTypeResolver = { messageTypePath: "type" };
const creationConfig = {
  topic: { Name: "orders", Tags: [{ Key: "kind", Value: KIND }] },
  queue: {
    QueueName: "billing",
    Attributes: { VisibilityTimeout: KIND === "paid" ? "60" : "120" },
    tags: { kind: KIND },
  },
  updateAttributesIfExists: true,
  forceTagUpdate: true,
};

class Billing extends toolkit.AbstractSnsSqsConsumer {
  // The consumer does not check a notification's fields by itself.
  resolveMessage(message) {
    const { error } = toolkit.deserializeSNSMessage(message, schemaOf(KIND), dependencies.consumerErrorResolver);
    if (error) console.log("rejected", error.message);
    return super.resolveMessage(message);
  }
}

const handlers = new MessageHandlerConfigBuilder()
  .addConfig(schemaOf(KIND), async (message) => {
    console.log("handled", message.type);
    return { result: "success" };
  })
  .build();
const subscriptionConfig = {
  updateAttributesIfExists: true,
  Attributes: { FilterPolicyScope: "MessageBody", FilterPolicy: JSON.stringify({ type: [KIND] }) },
};
await new Billing(dependencies, { handlers, messageTypeResolver, creationConfig, subscriptionConfig }, {}).start();

class Orders extends toolkit.AbstractSnsPublisher {}
const kinds = ["paid", "refunded"];
const orders = new Orders(dependencies, { messageSchemas: kinds.map(schemaOf), messageTypeResolver, creationConfig });
for (const type of kinds) await orders.publish({ id: type, type, timestamp: new Date().toISOString() });
