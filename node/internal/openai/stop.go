package openai

import (
	"fmt"
	"strings"
)

// These limits bound the search that follows each piece of a reply. OpenAI allows four sequences,
// but clients of local models send more.
const (
	maxStops     = 16
	maxStopBytes = 256
)

var errInvalidStop = fmt.Errorf(
	"stop: expected a string or a list of at most %d strings, each of at most %d bytes",
	maxStops, maxStopBytes)

// parseStop returns the non-empty sequences in the decoded value of the option stop.
func parseStop(value any) (stops []string, _ error) {
	list, isList := value.([]any)
	if !isList && value != nil {
		list = []any{value}
	}
	if len(list) > maxStops {
		return nil, errInvalidStop
	}
	for _, entry := range list {
		stop, ok := entry.(string)
		if !ok || len(stop) > maxStopBytes {
			return nil, errInvalidStop
		}
		if stop != "" {
			stops = append(stops, stop)
		}
	}
	return stops, nil
}

// cutAtStop returns the text before the stop sequence that is complete first. Of those that end
// together, the longest counts. The result therefore does not depend on how a text is divided into
// pieces.
func cutAtStop(text string, stops []string) (before string, found bool) {
	start := len(text)
	end := len(text) + 1
	for _, stop := range stops {
		i := strings.Index(text, stop)
		if i >= 0 && (i+len(stop) < end || i+len(stop) == end && i < start) {
			start = i
			end = i + len(stop)
		}
	}
	return text[:start], start < len(text)
}

// splitUndecided splits off the longest end of a text that further pieces could complete to a stop
// sequence.
func splitUndecided(text string, stops []string) (decided, undecided string) {
	for i := max(0, len(text)-maxStopBytes); i < len(text); i++ {
		for _, stop := range stops {
			if strings.HasPrefix(stop, text[i:]) {
				return text[:i], text[i:]
			}
		}
	}
	return text, ""
}
