// Consumes each queue URL in the arguments with the defaults of the SDK and of sqs-consumer.
import { SQS } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";

for (const queueUrl of process.argv.slice(2)) {
  const sqs = new SQS({ endpoint: new URL(queueUrl).origin });
  const consumer = Consumer.create({ queueUrl, sqs, handleMessage: async (message) => message });
  consumer.on("error", (error) => console.error(error.message));
  consumer.start();
}
