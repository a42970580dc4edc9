package apply

import (
	"cmp"

	"github.com/spoolraft/spoolraft/client"
)

var missedEffects = map[string]string{
	"latest": "after an outage, consumers get only the latest of the missed ticks",
	"all":    "after an outage, consumers get the missed ticks, up to the newest 1,000",
	"skip":   "after an outage, consumers get none of the missed ticks",
}

func targetOf(s client.ScheduleSettings) Object {
	return Object{either(s.Topic != "", kindTopic, kindQueue), cmp.Or(s.Topic, s.Queue)}
}

func ticksBegin(s client.ScheduleSettings) string {
	return "the " + targetOf(s).label() + " gets a message at each tick from now on"
}

func ticksEnd(s client.ScheduleSettings) string {
	return "the " + targetOf(s).label() + " gets no more messages from this schedule, not even for its unsent ticks"
}

func effectsOfScheduleUpdate(have client.Schedule, want client.ScheduleSettings, changed []Change) (effects []string) {
	if includes(changed, "cron", "timeZone", "everySeconds", "startAt", "endAt") {
		effects = append(effects, "messages arrive at the new times, and the ticks that are already due are still sent")
	}
	if includes(changed, "queue", "topic") {
		effects = append(effects, ticksEnd(have.ScheduleSettings), ticksBegin(want))
	}
	if includes(changed, "missed") {
		effects = append(effects, missedEffects[want.Missed])
	}
	if includes(changed, "payload", "payloadBase64", "attributes", "group", "tenant", "delaySeconds", "priority") {
		effects = append(effects, "consumers get the changed message for every tick that is not sent yet, and the old one for those that are")
	}
	if have.State == schedulePaused {
		effects = append(effects, "the schedule stays paused, so it sends nothing until you run spoolraft schedule resume")
	}
	return effects
}
