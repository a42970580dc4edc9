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
)

// makeTopic creates a dead-letter topic that keeps a letter as safely as the source topic keeps a record, unless it
// exists. If the Kafka user lacks permission to create topics, makeTopic returns an error even if the topic exists.
func (i *ingress) makeTopic(ctx context.Context, topic, source string) error {
	if _, made := i.made.Load(topic); made {
		return nil
	}
	m, noMetadata := i.describe(ctx, source)
	configs, noConfigs := i.admin.DescribeTopicConfigs(ctx, source)
	if errors.Is(noConfigs, kerr.TopicAuthorizationFailed) { // The brokers' defaults must do.
		noConfigs = nil
	}
	if err := cmp.Or(noMetadata, noConfigs); err != nil {
		return err
	}
	replicas := int16(cmp.Or(len(m.topics[source].Partitions[0].Replicas), -1))
	_, err := i.admin.CreateTopic(ctx, -1, replicas, letterSettings(configs), topic)
	if errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidConfig) { // Some Kafka services do not let users choose.
		_, err = i.admin.CreateTopic(ctx, -1, -1, nil, topic)
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// letterSettings returns the settings of a dead-letter topic, given those of its source. It leaves out those that the source
// has from the brokers, which the new topic gets too.
func letterSettings(source kadm.ResourceConfigs) map[string]*string {
	settings, keepsForever := map[string]*string{}, false
	for _, resource := range source {
		for _, c := range resource.Configs {
			switch c.Key {
			case maxBytesSetting:
				limit, _ := strconv.Atoi(c.MaybeValue())
				// The record's producer may have compressed harder.
				settings[c.Key] = new(strconv.Itoa(min(2*limit+letterOverhead, math.MaxInt32)))
			case cleanupSetting:
				keepsForever = c.MaybeValue() == "compact"
				settings[c.Key] = new("delete") // Compaction would drop letters that share a key, and refuse those without one.
			case retentionSetting, retentionBytesSetting, inSyncSetting:
				if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
					settings[c.Key] = c.Value
				}
			}
		}
	}
	if keepsForever {
		settings[retentionSetting] = new("-1")
		settings[retentionBytesSetting] = new("-1")
	}
	return settings
}
