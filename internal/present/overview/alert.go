package overview

import (
	"encoding/json"

	"choir.example/internal/present/advice"
	choirv1 "choir.example/proto/choir/v1"
)

// Alert is an alert whose fix still has its commands as values.
type Alert struct {
	*choirv1.Concern
	Fix advice.Text
}

// Message returns the alert as it is sent to clients.
func (a Alert) Message() *choirv1.Concern {
	a.Cure = a.Fix.String()
	a.Concern.Fix, _ = json.Marshal(a.Fix) // marshalling strings cannot fail
	return a.Concern
}

// Address rewrites the fixes of received alerts for a reader, whose flags their commands then have.
func Address(alerts []*choirv1.Concern, reader advice.Context) {
	for _, c := range alerts {
		var fix advice.Text
		if json.Unmarshal(c.Fix, &fix) == nil {
			c.Cure = fix.In(reader)
		}
	}
}

// Messages returns the Message of each alert.
func Messages(alerts []Alert) (all []*choirv1.Concern) {
	for _, a := range alerts {
		all = append(all, a.Message())
	}
	return all
}

// Summary is an overview for pages, which mark the commands in its advice.
type Summary struct {
	*choirv1.Overview
	Alerts      []Alert       // the overview's Concerns
	Unmonitored []advice.Text // the overview's BlindSpots
}
