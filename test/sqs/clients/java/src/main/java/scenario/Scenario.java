package scenario;

import static software.amazon.awssdk.services.sqs.model.MessageSystemAttributeName.APPROXIMATE_RECEIVE_COUNT;
import static software.amazon.awssdk.services.sqs.model.QueueAttributeName.APPROXIMATE_NUMBER_OF_MESSAGES;
import static software.amazon.awssdk.services.sqs.model.QueueAttributeName.CONTENT_BASED_DEDUPLICATION;
import static software.amazon.awssdk.services.sqs.model.QueueAttributeName.FIFO_QUEUE;
import static software.amazon.awssdk.services.sqs.model.QueueAttributeName.QUEUE_ARN;
import static software.amazon.awssdk.services.sqs.model.QueueAttributeName.REDRIVE_POLICY;
import static software.amazon.awssdk.services.sqs.model.QueueAttributeName.VISIBILITY_TIMEOUT;

import java.net.URI;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.services.sqs.SqsAsyncClient;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.model.ChangeMessageVisibilityBatchRequestEntry;
import software.amazon.awssdk.services.sqs.model.DeleteMessageBatchRequestEntry;
import software.amazon.awssdk.services.sqs.model.Message;
import software.amazon.awssdk.services.sqs.model.MessageAttributeValue;
import software.amazon.awssdk.services.sqs.model.QueueAttributeName;
import software.amazon.awssdk.services.sqs.model.QueueDoesNotExistException;
import software.amazon.awssdk.services.sqs.model.SendMessageBatchRequestEntry;

/** Runs the commands of the clients' README with the AWS SDK for Java, which checks every MD5. */
public final class Scenario {
  static final URI ENDPOINT = URI.create(System.getenv("AWS_ENDPOINT_URL"));
  private static final SqsClient sqs = SqsClient.builder().endpointOverride(ENDPOINT).build();
  private static final String BODY = "Grüße <&> + 100%\r\n😀";

  private Scenario() {}

  /** Responds to each line of standard input. */
  public static void main(String[] args) {
    // Spring's threads would keep the program running.
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    var responses = System.out;
    System.setOut(System.err); // for the libraries' logs
    for (var input = new Scanner(System.in); input.hasNextLine(); ) {
      var words = List.of(input.nextLine().split(" "));
      switch (words.get(0)) {
        case "tour" -> responses.println(tour(words.get(1)));
        case "send" -> responses.println(send(words.get(1), null, words.subList(2, words.size())));
        case "work" -> responses.println(Worker.work(words.get(1)));
        case "fanout" -> responses.println(Publisher.fanOut(words.get(1)));
        case "publish" ->
            responses.println(Publisher.publish(words.get(1), words.subList(2, words.size())));
        default -> throw new IllegalArgumentException(words.get(0));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  static void expect(Object got, Object want) {
    if (!want.equals(got)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }

  static void until(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      LockSupport.parkNanos(50_000_000);
    }
  }

  private static String attribute(String url, QueueAttributeName name) {
    return sqs.getQueueAttributes(r -> r.queueUrl(url).attributeNames(name)).attributes().get(name);
  }

  private static List<Message> receive(String url) {
    return sqs.receiveMessage(r -> r.queueUrl(url).maxNumberOfMessages(10).waitTimeSeconds(20)
        .messageAttributeNames("All").messageSystemAttributeNamesWithStrings("All")).messages();
  }

  private static String send(String url, String group, List<String> bodies) {
    if (bodies.size() == 1) {
      sqs.sendMessage(r -> r.queueUrl(url).messageBody(bodies.get(0)).messageGroupId(group));
      return "sent";
    }
    var entries = new ArrayList<SendMessageBatchRequestEntry>();
    for (var body : bodies) {
      entries.add(SendMessageBatchRequestEntry.builder()
          .id("e" + entries.size()).messageBody(body).messageGroupId(group).build());
    }
    expect(sqs.sendMessageBatch(r -> r.queueUrl(url).entries(entries)).hasFailed(), false);
    return "sent";
  }

  private static String tour(String name) {
    var group = name.endsWith(".fifo") ? "g" : null;
    var settings = new HashMap<QueueAttributeName, String>();
    if (group != null) {
      settings.putAll(Map.of(FIFO_QUEUE, "true", CONTENT_BASED_DEDUPLICATION, "true"));
    }
    var dead = sqs.createQueue(r -> r.queueName("dead-" + name).attributes(settings)).queueUrl();
    var arn = attribute(dead, QUEUE_ARN);
    settings.put(REDRIVE_POLICY, "{\"deadLetterTargetArn\":\"" + arn + "\",\"maxReceiveCount\":2}");
    var url = sqs.createQueue(r -> r.queueName(name).attributes(settings).tags(Map.of("a", "1")))
        .queueUrl();
    expect(sqs.getQueueUrl(r -> r.queueName(name)).queueUrl(), url);
    expect(sqs.listQueues(r -> r.queueNamePrefix(name)).queueUrls(), List.of(url));
    expect(sqs.listDeadLetterSourceQueues(r -> r.queueUrl(dead)).queueUrls(), List.of(url));
    sqs.setQueueAttributes(r -> r.queueUrl(url).attributes(Map.of(VISIBILITY_TIMEOUT, "3600")));
    expect(attribute(url, VISIBILITY_TIMEOUT), "3600");
    sqs.tagQueue(r -> r.queueUrl(url).tags(Map.of("b", "2")));
    sqs.untagQueue(r -> r.queueUrl(url).tagKeys("a"));
    expect(sqs.listQueueTags(r -> r.queueUrl(url)).tags(), Map.of("b", "2"));

    var last = exchangeMessages(url, group);
    sqs.changeMessageVisibility(r -> r.queueUrl(url).receiptHandle(last).visibilityTimeout(0));
    until(() -> attribute(dead, APPROXIMATE_NUMBER_OF_MESSAGES).equals("1"));
    sqs.startMessageMoveTask(r -> r.sourceArn(arn));
    until(() -> sqs.listMessageMoveTasks(r -> r.sourceArn(arn)).results().get(0).status()
        .equals("COMPLETED"));
    expect(receive(url).get(0).body(), "three");
    try (var async = SqsAsyncClient.builder().endpointOverride(ENDPOINT).build();
        var batches = async.batchManager()) {
      batches.sendMessage(r -> r.queueUrl(url).messageBody("purged").messageGroupId(group)).join();
    }
    expect(attribute(url, APPROXIMATE_NUMBER_OF_MESSAGES), "1");
    sqs.purgeQueue(r -> r.queueUrl(url));
    expect(attribute(url, APPROXIMATE_NUMBER_OF_MESSAGES), "0");
    sqs.deleteQueue(r -> r.queueUrl(url));
    try {
      throw new AssertionError("still there: " + sqs.getQueueUrl(r -> r.queueName(name)));
    } catch (QueueDoesNotExistException expected) {
      return "toured and moved";
    }
  }

  /** Sends three messages, receives them twice, deletes two and returns the last one's handle. */
  private static String exchangeMessages(String url, String group) {
    var attributes = Map.of(
        "text", MessageAttributeValue.builder().dataType("String.name").stringValue("é").build(),
        "number", MessageAttributeValue.builder().dataType("Number").stringValue("1.5").build(),
        "bytes", MessageAttributeValue.builder().dataType("Binary")
            .binaryValue(SdkBytes.fromByteArray(new byte[] {0, -1})).build());
    sqs.sendMessage(r -> r.queueUrl(url).messageBody(BODY).messageAttributes(attributes)
        .messageGroupId(group));
    send(url, group, List.of("two", "three"));
    var messages = receive(url);
    expect(messages.stream().map(Message::body).toList(), List.of(BODY, "two", "three"));
    expect(messages.get(0).messageAttributes(), attributes);
    var changes = messages.stream().map(m -> ChangeMessageVisibilityBatchRequestEntry.builder()
        .id(m.messageId()).receiptHandle(m.receiptHandle()).visibilityTimeout(0).build()).toList();
    expect(sqs.changeMessageVisibilityBatch(r -> r.queueUrl(url).entries(changes)).hasFailed(),
        false);
    var handles = new HashMap<String, String>();
    for (var m : receive(url)) {
      expect(m.attributes().get(APPROXIMATE_RECEIVE_COUNT), "2");
      handles.put(m.body(), m.receiptHandle());
    }
    sqs.deleteMessage(r -> r.queueUrl(url).receiptHandle(handles.get(BODY)));
    var two = DeleteMessageBatchRequestEntry.builder().id("two").receiptHandle(handles.get("two"));
    expect(sqs.deleteMessageBatch(r -> r.queueUrl(url).entries(two.build())).hasFailed(), false);
    return handles.get("three");
  }
}
