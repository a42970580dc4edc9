package kafka

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These are settings of a topic.
const (
	maxBytesSetting       = "max.message.bytes"
	cleanupSetting        = "cleanup.policy"
	retentionSetting      = "retention.ms"
	retentionBytesSetting = "retention.bytes"
	inSyncSetting         = "min.insync.replicas"

	unlimited = "-1" // as the value of a retention
)

// minRetentionMs is Kafka's default of a week. It leaves time to notice a letter whose record would have expired sooner.
const minRetentionMs = 7 * 24 * 3_600_000

// makeTopic creates a dead-letter topic that keeps a letter as safely as any of its sources keeps a record, unless it
// exists. If the Kafka user lacks permission to create topics, makeTopic returns an error even if the topic exists.
func (i *ingress) makeTopic(ctx context.Context, topic, source string) error {
	if _, made := i.made.Load(topic); made {
		return nil
	}
	sources := []string{source}
	for _, other := range i.config.Topics {
		if other != source && i.config.DeadLetterOf(other) == topic {
			sources = append(sources, other)
		}
	}
	m, noMetadata := i.describe(ctx, sources...)
	configs, noConfigs := i.admin.DescribeTopicConfigs(ctx, sources...)
	if errors.Is(noConfigs, kerr.TopicAuthorizationFailed) { // The brokers' defaults must do for that source.
		noConfigs = nil
	}
	if err := cmp.Or(noMetadata, noConfigs); err != nil {
		return err
	}
	replicas := 0
	for _, t := range m.topics {
		replicas = max(replicas, len(t.Partitions[0].Replicas))
	}
	_, err := i.admin.CreateTopic(ctx, -1, int16(cmp.Or(replicas, -1)), letterSettings(configs), topic)
	if errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidConfig) { // Some Kafka services do not let users choose.
		_, err = i.admin.CreateTopic(ctx, -1, -1, nil, topic)
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// letterSettings returns the settings of a dead-letter topic, given those of its sources.
func letterSettings(sources kadm.ResourceConfigs) map[string]*string {
	highest := map[string]int64{}
	raise := func(setting string, value int64) { highest[setting] = max(highest[setting], value) }
	for _, source := range sources {
		for _, c := range source.Configs {
			value, _ := strconv.ParseInt(c.MaybeValue(), 10, 64)
			switch {
			case c.Key == maxBytesSetting: // The record's producer may have compressed harder.
				raise(maxBytesSetting, min(2*value+letterOverhead, math.MaxInt32))
			case c.Key == retentionSetting && value < 0, c.Key == cleanupSetting && c.MaybeValue() == "compact":
				raise(retentionSetting, math.MaxInt64)
			case c.Key == retentionSetting:
				raise(retentionSetting, max(value, minRetentionMs))
			case c.Key == inSyncSetting && c.Source == kmsg.ConfigSourceDynamicTopicConfig: // Some services forbid this setting.
				raise(inSyncSetting, value)
			}
		}
	}
	// Compaction would drop letters that share a key, and refuse those without one.
	settings := map[string]*string{cleanupSetting: new("delete"), retentionBytesSetting: new(unlimited)}
	for setting, value := range highest {
		settings[setting] = new(strconv.FormatInt(value, 10))
	}
	if highest[retentionSetting] == math.MaxInt64 {
		settings[retentionSetting] = new(unlimited)
	}
	return settings
}
