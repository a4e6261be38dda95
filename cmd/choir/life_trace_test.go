package main

import (
	"fmt"
	"strings"
)

// tracePrediction traces a prediction id back to the release that made the prediction.
func (l *life) tracePrediction() bool {
	s := l.servingShop()
	if s == nil {
		return false
	}
	reply, _ := l.ask(s, []*rawRow{new(l.anotherLike(s))}, true)
	if l.release(reply.Version).Version == 0 { // a restore has lost the release
		return false
	}
	out := l.choir("audit trace %s", reply.Parameters.Prediction)
	if !strings.HasPrefix(out, fmt.Sprintf("release m@%d,", reply.Version)) {
		l.failf(rulePrinted, "a prediction of release %d has the trace %s", reply.Version, out)
	}
	return true
}
