package explain

import (
	"fmt"
	"strconv"
)

// number writes n with commas between the thousands.
func number(n uint64) string {
	if n < 1000 {
		return strconv.FormatUint(n, 10)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func plural(n uint64, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return number(n) + " " + several
}

func messagesAre(n uint64) string { return plural(n, "message is", "messages are") }

// span writes a time span in its two largest units, as the console does.
func span(ms int64) string {
	seconds := max(ms, 0) / 1000
	units := [...]struct {
		name    string
		seconds int64
	}{{"d", 86_400}, {"h", 3600}, {"m", 60}, {"s", 1}}
	for i, unit := range units[:len(units)-1] {
		if seconds < unit.seconds {
			continue
		}
		text := fmt.Sprint(seconds/unit.seconds, unit.name)
		if rest := seconds % unit.seconds / units[i+1].seconds; rest > 0 {
			text += fmt.Sprint(" ", rest, units[i+1].name)
		}
		return text
	}
	return fmt.Sprint(seconds, "s")
}
