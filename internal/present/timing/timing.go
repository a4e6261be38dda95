// Package timing formats the duration and network traffic of jobs and rounds for the commands and
// the console. The function [Lines] summarises a job. The types [Usage] and [Round] also define the
// JSON output. A nil *Usage or *Round means that the measurements are unknown, and its methods
// return empty strings.
package timing

import (
	"encoding/json"
	"fmt"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Usage is the duration and network traffic of one run of a job, or of all its runs.
type Usage struct {
	Started time.Time `json:"started"`
	Seconds float64   `json:"seconds"`
	Up      uint64    `json:"bytes_up"`   // sent by nodes
	Down    uint64    `json:"bytes_down"` // received by nodes
	// LacksBytes is true if Up and Down may be too low, because a coordinator restarted, left or
	// did not report its traffic.
	LacksBytes bool `json:"lacks_bytes,omitempty"`
	// LacksStart is true if the run started before measurement began. Started is then the time at
	// which measurement began.
	LacksStart bool   `json:"lacks_start,omitempty"`
	Runs       uint64 `json:"runs,omitempty"` // number of runs, if more than one
}

// UsageOf converts the protobuf message m to a Usage. It returns nil if m is nil.
func UsageOf(m *choirv1.Usage) *Usage {
	if m == nil {
		return nil
	}
	u := &Usage{Started: time.UnixMilli(m.StartedMs).UTC(), Seconds: seconds(m.Ms), Up: m.Up,
		Down: m.Down, LacksBytes: m.LacksBytes, LacksStart: m.LacksStart}
	if m.Runs > 1 {
		u.Runs = m.Runs
	}
	return u
}

// Cells returns the table cells for start time, duration, bytes up and bytes down. A value that is
// only a bound is prefixed with < or >.
func (u *Usage) Cells() (started, took, up, down string) {
	if u == nil {
		return "", "", "", ""
	}
	more := textIf(u.LacksBytes || u.LacksStart, ">")
	return textIf(u.LacksStart, "<") + u.Started.Format(time.RFC3339),
		textIf(u.LacksStart, ">") + Duration(u.Seconds), more + format.Bytes(u.Up),
		more + format.Bytes(u.Down)
}

func (u *Usage) text(subject string) string {
	started := " started "
	if u.LacksStart {
		started = " started before measurement began; since "
	}
	atLeast := textIf(u.LacksBytes, "at least ")
	return fmt.Sprintf("%s%s%s: %s of work; nodes sent %s%s and received %s%s%s", subject, started,
		u.Started.Format(time.RFC3339), Duration(u.Seconds), atLeast, format.Bytes(u.Up), atLeast,
		format.Bytes(u.Down), textIf(u.LacksBytes, " (a coordinator's latest byte count is missing)"))
}

// Lines describes a job's duration and traffic, and the time breakdown of the rounds in s.
func Lines(s *choirv1.JobStatus) (lines []string) {
	run, total := UsageOf(s.Usage), UsageOf(s.TotalUsage)
	switch {
	case total != nil:
		since := *total
		since.LacksStart = false
		lines = append(lines, run.text("the latest run"),
			since.text(fmt.Sprintf("the %d %sruns", total.Runs, textIf(total.LacksStart, "measured "))))
	case run != nil:
		lines = append(lines, run.text("the job"))
	case len(s.Rounds) > 0 && isWithheld(s):
		return []string{"duration and traffic are withheld, because the job has protect: node"}
	case len(s.Rounds) > 0:
		return []string{"duration and traffic are unknown, because the rounds ran on an older version " +
			"of choir"}
	}
	return append(lines, roundLines(s)...)
}

// isWithheld reports whether the job's protection keeps the coordinators from measuring it.
func isWithheld(s *choirv1.JobStatus) bool {
	var settings struct{ Privacy mechanism.Privacy }
	return json.Unmarshal(s.Algorithm, &settings) == nil && mechanism.Central(settings.Privacy)
}

// Duration formats seconds with about three significant digits: 42 ms, 1.25 s, 36.2 s, 4m10s, 3h5m.
func Duration(s float64) string {
	d := time.Duration(s*1e3+.5) * time.Millisecond
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case s < 9.995:
		return fmt.Sprintf("%.2f s", s)
	case s < 59.95:
		return fmt.Sprintf("%.1f s", s)
	case s < 3599.5:
		return d.Round(time.Second).String()
	}
	d = d.Round(time.Minute)
	return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
}

func seconds(ms uint64) float64 { return float64(ms) / 1e3 }

// textIf returns the text if the condition is true, and "" otherwise.
func textIf(holds bool, text string) string {
	if holds {
		return text
	}
	return ""
}
