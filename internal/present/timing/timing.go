// Package timing words the times and bytes of jobs and rounds, for the commands and the console.
// Its types are also their JSON. A nil value stands for figures that are not known, and its methods
// return empty texts.
package timing

import (
	"fmt"
	"time"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// Usage is the time and traffic of one run, or of all.
type Usage struct {
	Started    time.Time `json:"started"`
	Seconds    float64   `json:"seconds"`
	Up         uint64    `json:"bytes_up"`              // from nodes
	Down       uint64    `json:"bytes_down"`            // to nodes
	LacksBytes bool      `json:"lacks_bytes,omitempty"` // there may have been more
	LacksStart bool      `json:"lacks_start,omitempty"` // only the measurement began at Started
	Runs       uint64    `json:"runs,omitempty"`        // only if there are several
}

// UsageOf reads a message, which may be nil.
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

// Cells returns start, duration, bytes up and bytes down for a table. Bounds have a sign.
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
		started = " began unmeasured; since "
	}
	atLeast := textIf(u.LacksBytes, "at least ")
	return fmt.Sprintf("%s%s%s: %s of work; nodes sent %s%s and received %s%s%s", subject, started,
		u.Started.Format(time.RFC3339), Duration(u.Seconds), atLeast, format.Bytes(u.Up), atLeast,
		format.Bytes(u.Down), textIf(u.LacksBytes, " (a coordinator's last count is missing)"))
}

// Lines describes a job's usage, and where the time of the rounds in its status went.
func Lines(s *choirv1.JobStatus) (lines []string) {
	run, total := UsageOf(s.Usage), UsageOf(s.TotalUsage)
	switch {
	case total != nil:
		since := *total
		since.LacksStart = false
		lines = append(lines, run.text("its latest run"),
			since.text(fmt.Sprintf("its %d %sruns", total.Runs, textIf(total.LacksStart, "measured "))))
	case run != nil:
		lines = append(lines, run.text("it"))
	case len(s.Rounds) > 0:
		return []string{"times and bytes are not known: its rounds ran with older coordinators"}
	}
	return append(lines, roundLines(s)...)
}

// Duration writes seconds with about three digits: 42 ms, 1.25 s, 36.2 s, 4m10s, 3h5m.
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

// textIf returns the text if a condition holds.
func textIf(holds bool, text string) string {
	if holds {
		return text
	}
	return ""
}
