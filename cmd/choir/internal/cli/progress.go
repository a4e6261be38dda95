package cli

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"

	"choir.example/internal/present/format"
)

// Meter shows the progress of a task that takes more than two seconds: with a bar on a terminal,
// elsewhere with a line every two seconds.
type Meter struct {
	w     io.Writer
	what  string
	begun time.Time
	said  time.Time
	bar   *progressbar.ProgressBar
}

const (
	ProgressAfter = 2 * time.Second
	meterRedraw   = 100 * time.Millisecond
)

// NewMeter starts a meter for a task.
func NewMeter(w io.Writer, what string) *Meter {
	now := time.Now()
	return &Meter{w: w, what: what, begun: now, said: now}
}

// due reports whether it is time to print.
func (m *Meter) due() bool {
	now := time.Now()
	if IsTerminal(m.w) {
		return now.Sub(m.begun) > ProgressAfter
	}
	if now.Sub(m.said) < ProgressAfter {
		return false
	}
	m.said = now
	return true
}

// Bytes shows that done of total bytes are finished. A total of 0 means unknown.
func (m *Meter) Bytes(done, total uint64) {
	switch {
	case !m.due():
	case IsTerminal(m.w):
		m.draw(done, total, progressbar.OptionShowBytes(true))
	case total > 0:
		fmt.Fprintf(m.w, "%s: %s of %s\n", m.what, format.Bytes(done), format.Bytes(total))
	default:
		fmt.Fprintf(m.w, "%s: %s\n", m.what, format.Bytes(done))
	}
}

// Count shows that done of total things are finished. A total of 0 means unknown.
func (m *Meter) Count(done, total int64, things string) {
	switch {
	case !m.due():
	case IsTerminal(m.w):
		m.draw(uint64(done), uint64(total), progressbar.OptionShowCount())
	case total > 0:
		fmt.Fprintf(m.w, "%s: %d of %d %s\n", m.what, done, total, things)
	default:
		fmt.Fprintf(m.w, "%s: %d %s\n", m.what, done, things)
	}
}

// Rounds shows that done of total rounds are finished, some words about the last one, and the time
// left. It estimates that time from the rounds since first.
func (m *Meter) Rounds(first, done, total int, words string) {
	if !m.due() {
		return
	}
	now := time.Now()
	each := now.Sub(m.begun) / time.Duration(max(done-first+1, 1))
	words += leftText(each * time.Duration(total-done))
	if !IsTerminal(m.w) {
		fmt.Fprintf(m.w, "%s: round %d of %d, %s\n", m.what, done, total, words)
		return
	}
	if m.bar != nil && now.Sub(m.said) < meterRedraw {
		return // rounds may finish faster than a terminal draws
	}
	m.said = now
	m.draw(uint64(done), uint64(total), progressbar.OptionShowCount(),
		progressbar.OptionSetPredictTime(false), progressbar.OptionSetElapsedTime(false))
	m.bar.Describe(m.what + ": " + words)
}

// leftText formats the time left. It is empty if there is none.
func leftText(left time.Duration) string {
	switch {
	case left <= 0:
		return ""
	case left < time.Second:
		return "; under 1s left"
	}
	return fmt.Sprintf("; %v left", left.Round(time.Second))
}

func (m *Meter) draw(done, total uint64, options ...progressbar.Option) {
	if m.bar == nil {
		most := int64(total)
		if most == 0 {
			most = -1
		}
		options = append(options, progressbar.OptionSetWriter(m.w), progressbar.OptionClearOnFinish(),
			progressbar.OptionSetWidth(24), progressbar.OptionSetDescription(m.what))
		m.bar = progressbar.NewOptions64(most, options...)
	}
	_ = m.bar.Set64(int64(done)) // an error in drawing must not stop the task
}

// Finish removes the bar.
func (m *Meter) Finish() {
	if m.bar != nil {
		_ = m.bar.Finish()
	}
}

// Stages prints the current stage every two seconds while there is nothing to count yet: on a
// terminal in one line, which End removes, elsewhere in new lines.
type Stages struct {
	w    io.Writer
	what string
	over chan struct{}
	gone sync.WaitGroup

	mu    sync.Mutex // guards what follows
	stage string
	begun time.Time
	ended bool
}

// NewStages starts a goroutine. Call End to stop it.
func NewStages(w io.Writer, what string) *Stages {
	s := &Stages{w: w, what: what, over: make(chan struct{})}
	s.gone.Go(s.tell)
	return s
}

// Begin starts a stage.
func (s *Stages) Begin(stage string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stage, s.begun = stage, time.Now()
}

// End waits until nothing more is printed. It may be called again.
func (s *Stages) End() {
	s.mu.Lock()
	if !s.ended {
		s.ended = true
		close(s.over)
	}
	s.mu.Unlock()
	s.gone.Wait()
}

func (s *Stages) tell() {
	again := time.NewTicker(ProgressAfter)
	defer again.Stop()
	before, after, clear := "", "\n", ""
	if IsTerminal(s.w) {
		before, after, clear = "\r\x1b[K", "", "\r\x1b[K"
	}
	told := false
	for {
		select {
		case <-s.over:
			if told {
				fmt.Fprint(s.w, clear)
			}
			return
		case <-again.C:
			s.mu.Lock()
			stage, since := s.stage, time.Since(s.begun).Round(time.Second)
			s.mu.Unlock()
			if stage != "" {
				fmt.Fprintf(s.w, "%s%s: %s, %v%s", before, s.what, stage, since, after)
				told = true
			}
		}
	}
}

// StatusLine shows each change at once: with a bar on a terminal, elsewhere in a new line.
type StatusLine struct {
	w    io.Writer
	bar  *progressbar.ProgressBar // nil if w is not a terminal
	last string
}

// NewStatusLine starts a status line.
func NewStatusLine(w io.Writer) *StatusLine {
	s := &StatusLine{w: w}
	if IsTerminal(w) {
		s.bar = progressbar.NewOptions(1, progressbar.OptionSetWriter(w),
			progressbar.OptionClearOnFinish(), progressbar.OptionSetWidth(24))
	}
	return s
}

// Show replaces the text. The bar is at done of total.
func (s *StatusLine) Show(done, total int64, text string) {
	if s.bar != nil {
		s.bar.ChangeMax64(total)
		s.bar.Describe(text)
		_ = s.bar.Set64(done) // an error in drawing must not stop the task
		return
	}
	if text != s.last {
		fmt.Fprintln(s.w, text)
	}
	s.last = text
}

// Finish removes the bar.
func (s *StatusLine) Finish() {
	if s.bar != nil {
		_ = s.bar.Finish()
	}
}
