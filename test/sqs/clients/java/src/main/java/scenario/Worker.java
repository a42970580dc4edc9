package scenario;

import io.awspring.cloud.sqs.annotation.SqsListener;
import io.awspring.cloud.sqs.listener.Visibility;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ApplicationContext;
import org.springframework.messaging.support.MessageBuilder;
import software.amazon.awssdk.services.sqs.SqsAsyncClient;

/** A Spring Boot application with a listener, configured as the manual describes. */
@EnableAutoConfiguration
class Worker {
  private final AtomicBoolean failed = new AtomicBoolean();
  private final Set<String> completed = new ConcurrentSkipListSet<>();

  @SqsListener(value = "${queue}", maxConcurrentMessages = "1", maxMessagesPerPoll = "1")
  void handle(String body, Visibility visibility) {
    if (body.equals("flaky") && !failed.getAndSet(true)) {
      visibility.changeTo(1);
      throw new IllegalStateException("flaky");
    }
    completed.add(body);
  }

  static ApplicationContext start(Class<?> configuration, String queue) {
    return SpringApplication.run(configuration,
        "--queue=" + queue,
        "--spring.cloud.aws.sqs.endpoint=" + Scenario.ENDPOINT,
        "--spring.cloud.aws.sns.endpoint=" + Scenario.ENDPOINT,
        "--spring.cloud.aws.region.static=" + System.getenv("AWS_REGION"),
        "--spring.cloud.aws.credentials.access-key=" + System.getenv("AWS_ACCESS_KEY_ID"),
        "--spring.cloud.aws.credentials.secret-key=" + System.getenv("AWS_SECRET_ACCESS_KEY"),
        "--spring.main.banner-mode=off",
        "--logging.level.root=warn");
  }

  static String work(String queue) {
    var application = start(Worker.class, queue);
    var client = application.getBean(SqsAsyncClient.class).serviceClientConfiguration();
    Scenario.expect(client.endpointOverride(), Optional.of(Scenario.ENDPOINT));
    var template = application.getBean(SqsTemplate.class);
    template.send(queue, "one");
    template.sendMany(queue, List.of(
        MessageBuilder.withPayload("flaky").build(), MessageBuilder.withPayload("three").build()));
    var completed = application.getBean(Worker.class).completed;
    Scenario.until(() -> completed.size() == 3);
    return String.join(" ", completed);
  }
}
