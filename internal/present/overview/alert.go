package overview

import (
	"choir.example/internal/present/advice"
	choirv1 "choir.example/proto/choir/v1"
)

// Alert is an alert whose fix still has its commands as values.
type Alert struct {
	*choirv1.Concern
	Fix advice.Text
}

// Message returns the alert as it is sent to clients, with the fix as a sentence.
func (a Alert) Message() *choirv1.Concern {
	a.Cure = a.Fix.String()
	return a.Concern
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
