package auditreport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
)

// maxPageBytes is the maximum size of the HTML report.
const maxPageBytes = 1_000_000

var errTooLong = errors.New("the HTML report is too large; choose a shorter period or use -o json")

// pageWriter buffers the HTML report. Write returns errTooLong once the size exceeds maxPageBytes.
type pageWriter struct{ b bytes.Buffer }

func (s *pageWriter) Write(p []byte) (int, error) {
	s.b.Write(format.ShowBidi(p))
	if s.b.Len() > maxPageBytes {
		return 0, errTooLong
	}
	return len(p), nil
}

// detailLevel scales the length of all lists on a page. Report.HTML halves the level until the page
// fits in maxPageBytes.
type detailLevel int

const fullDetail detailLevel = 4096

// excerpt is a shortened list, together with the number of omitted entries.
type excerpt[T any] struct {
	Rows    []T
	Missing int
}

func newest[T any](all []T, n detailLevel) excerpt[T] {
	missing := max(0, len(all)-int(n))
	return excerpt[T]{all[missing:], missing}
}

func (d detailLevel) jobs(all []*Job) excerpt[*Job] { return newest(all, d) }

func (d detailLevel) events(all []Event) excerpt[Event] { return newest(all, 8*d) }

func (d detailLevel) acts(all []oversight.Act) excerpt[oversight.Act] { return newest(all, 8*d) }

func (d detailLevel) names(all []string) string { return oversight.JoinFirst(all, 8*int(d)) }

func (d detailLevel) outstanding(o oversight.Order) string {
	return oversight.JoinFirst(o.Outstanding, 8*int(d))
}

func orderAdvice(orders []oversight.Order) []advice.Text { return oversight.Advice(orders...) }

// orders shortens a list of erasure or recall orders to fit the page. It omits fully confirmed
// orders before those that still await confirmations.
func (d detailLevel) orders(all []oversight.Order) excerpt[oversight.Order] {
	return newest(slices.SortedStableFunc(slices.Values(all), func(a, b oversight.Order) int {
		return min(len(a.Nodes)-a.Done(), 1) - min(len(b.Nodes)-b.Done(), 1)
	}), 8*d)
}

// nodes shortens a list of nodes by omitting those that have spent the least privacy budget.
func (d detailLevel) nodes(all []Node) excerpt[Node] {
	e := newest(slices.SortedStableFunc(slices.Values(all),
		func(a, b Node) int { return cmp.Compare(a.Epsilon, b.Epsilon) }), 32*d)
	slices.SortFunc(e.Rows, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	return e
}

func (d detailLevel) periods(n Node) []oversight.Period {
	return oversight.MergePeriods(n.Periods, max(1, int(d)/4))
}

// span summarises several consecutive attempts at a job's rounds. It is used when the HTML report
// has no space to list every attempt.
type span struct {
	Rounds, Days, States, Accepted string
	Epsilon                        float64
}

// spans groups a job's attempts at rounds into a few summaries, to shorten the HTML report. It
// returns nil if the page has space to list every attempt.
func (d detailLevel) spans(j *Job) (spans []span) {
	if len(j.Rounds) <= int(d) {
		return nil
	}
	n := min(int(d), 100)
	for run := range slices.Chunk(j.Rounds, (len(j.Rounds)+n-1)/n) {
		spans = append(spans, spanOf(run))
	}
	return spans
}

func spanOf(run []*Round) (s span) {
	first, last := run[0], run[len(run)-1]
	states, minAccepted, maxAccepted := map[string]int{}, len(first.Accepted), 0
	for _, r := range run {
		if r.Masking != nil {
			states[r.Masking.State(r.State)]++
		} else {
			states[r.State]++
		}
		minAccepted = min(minAccepted, len(r.Accepted))
		maxAccepted = max(maxAccepted, len(r.Accepted))
		s.Epsilon = max(s.Epsilon, r.maxEpsilon)
	}
	var counts []string
	for _, state := range slices.Sorted(maps.Keys(states)) {
		counts = append(counts, fmt.Sprintf("%d %s", states[state], state))
	}
	s.Rounds, s.States = formatRange(first.Round, last.Round), strings.Join(counts, ", ")
	s.Days = formatRange(cmp.Or(first.Day, "undated"), cmp.Or(last.Day, "undated"))
	s.Accepted = formatRange(minAccepted, maxAccepted)
	return s
}

func formatRange[T comparable](from, to T) string {
	if from == to {
		return fmt.Sprint(from)
	}
	return fmt.Sprint(from, " to ", to)
}

// participants lists the nodes that participated in a job. Each name is followed by the number of
// attempts in which the node's update was accepted.
func (d detailLevel) participants(j *Job) string {
	accepted := map[string]int{}
	for _, r := range j.Rounds {
		for _, node := range r.Accepted {
			accepted[node]++
		}
	}
	var all []string
	for _, node := range slices.Sorted(maps.Keys(accepted)) {
		all = append(all, fmt.Sprintf("%s (%d)", node, accepted[node]))
	}
	return d.names(all)
}
