package scenario;

import io.awspring.cloud.sns.core.SnsNotification;
import io.awspring.cloud.sns.core.SnsTemplate;
import io.awspring.cloud.sqs.annotation.SnsNotificationMessage;
import io.awspring.cloud.sqs.annotation.SnsNotificationSubject;
import io.awspring.cloud.sqs.annotation.SqsListener;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import software.amazon.awssdk.services.sns.SnsClient;
import software.amazon.awssdk.services.sns.model.PublishBatchRequestEntry;
import software.amazon.awssdk.services.sqs.SqsAsyncClient;
import software.amazon.awssdk.services.sqs.model.QueueAttributeName;

/** A Spring Boot application that publishes to a topic and listens to a subscribed queue. */
@EnableAutoConfiguration
class Publisher {
  private static final SnsClient sns =
      SnsClient.builder().endpointOverride(Scenario.ENDPOINT).build();

  private final CompletableFuture<String> received = new CompletableFuture<>();

  @SqsListener("${queue}")
  void handle(@SnsNotificationMessage String body, @SnsNotificationSubject String subject) {
    received.complete(subject + ": " + body);
  }

  static String fanOut(String name) {
    var application = Worker.start(Publisher.class, name);
    var sqs = application.getBean(SqsAsyncClient.class);
    var url = sqs.getQueueUrl(r -> r.queueName(name)).join().queueUrl();
    var arn = QueueAttributeName.QUEUE_ARN;
    var queue = sqs.getQueueAttributes(r -> r.queueUrl(url).attributeNames(arn)).join();
    var topic = sns.createTopic(r -> r.name(name)).topicArn();
    sns.subscribe(r -> r.topicArn(topic).protocol("sqs").endpoint(queue.attributes().get(arn))
        .attributes(Map.of("FilterPolicy", "{\"amount\": [{\"numeric\": [\">\", 100]}]}")));
    var template = application.getBean(SnsTemplate.class);
    for (int amount : List.of(5, 500)) {
      template.sendNotification(name, SnsNotification.builder("order of " + amount)
          .subject("paid").header("amount", amount).build());
    }
    Scenario.expect(application.getBean(Publisher.class).received.join(), "paid: order of 500");
    return "fanned out";
  }

  static String publish(String topic, List<String> bodies) {
    if (bodies.size() == 1) {
      sns.publish(r -> r.topicArn(topic).message(bodies.get(0)));
    } else {
      var entries = IntStream.range(0, bodies.size())
          .mapToObj(i -> PublishBatchRequestEntry.builder().id("e" + i).message(bodies.get(i)))
          .map(PublishBatchRequestEntry.Builder::build).toList();
      var response = sns.publishBatch(r -> r.topicArn(topic).publishBatchRequestEntries(entries));
      Scenario.expect(response.successful().size(), bodies.size());
    }
    return "published";
  }
}
