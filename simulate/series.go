package simulate

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/encoding/csvwriter"
)

// pointJSON is the JSON form of a Point. It omits metrics that were not evaluated, because JSON has
// no NaN.
type pointJSON struct {
	Round    int      `json:"round"`
	Accuracy *float64 `json:"accuracy,omitempty"`
	Loss     *float64 `json:"loss,omitempty"`
	AUC      *float64 `json:"auc,omitempty"`
	Digest   string   `json:"model_digest"`
	Counted  int      `json:"updates"`
	Dropped  int      `json:"dropped,omitempty"`
	Late     int      `json:"late,omitempty"`
	Skipped  string   `json:"skipped,omitempty"`
	Seconds  float64  `json:"virtual_seconds,omitempty"`
	Sent     int64    `json:"sent_bytes"`
	Received int64    `json:"received_bytes"`

	Groups        int `json:"groups,omitempty"`
	GroupsCounted int `json:"groups_counted,omitempty"`

	Saturated int64              `json:"saturated,omitempty"`
	Metrics   map[string]float64 `json:"metrics,omitempty"`
	Warnings  []string           `json:"warnings,omitempty"`
}

// details returns the round's details, which may be empty.
func (p Point) details() RoundDetails {
	if p.Details == nil {
		return RoundDetails{}
	}
	return *p.Details
}

// MarshalJSON encodes a point as a JSON object, omitting metrics that were not evaluated.
func (p Point) MarshalJSON() ([]byte, error) {
	l := pointJSON{
		Round: p.Round, Digest: p.Digest, Counted: p.Counted, Dropped: p.Dropped, Late: p.Late,
		Skipped: p.Skipped, Seconds: p.Seconds, Sent: p.Sent, Received: p.Received, AUC: p.AUC,
		Groups: p.Groups, GroupsCounted: p.GroupsCounted, Saturated: p.Saturated,
		Metrics: p.details().Metrics, Warnings: p.details().Warnings,
	}
	if !math.IsNaN(p.Accuracy) {
		l.Accuracy = &p.Accuracy
	}
	if !math.IsNaN(p.Loss) {
		l.Loss = &p.Loss
	}
	return json.Marshal(l)
}

// UnmarshalJSON decodes the output of MarshalJSON.
func (p *Point) UnmarshalJSON(b []byte) error {
	var l pointJSON
	if err := json.Unmarshal(b, &l); err != nil {
		return err
	}
	*p = Point{
		Round: l.Round, Accuracy: math.NaN(), Loss: math.NaN(), Digest: l.Digest, Counted: l.Counted,
		Dropped: l.Dropped, Late: l.Late,
		Skipped: l.Skipped, Seconds: l.Seconds, Sent: l.Sent, Received: l.Received, AUC: l.AUC,
		Groups: l.Groups, GroupsCounted: l.GroupsCounted, Saturated: l.Saturated,
	}
	if l.Metrics != nil || l.Warnings != nil {
		p.Details = &RoundDetails{l.Round, l.Metrics, l.Warnings}
	}
	if l.Loss != nil {
		p.Loss = *l.Loss
	}
	if l.Accuracy != nil {
		p.Accuracy = *l.Accuracy
	}
	return nil
}

// WriteJSONLines writes each point as a JSON object on its own line.
func WriteJSONLines(w io.Writer, points []Point) error {
	b := bufio.NewWriter(w)
	e := json.NewEncoder(b)
	for _, p := range points {
		if err := e.Encode(p); err != nil {
			return fmt.Errorf("write rounds: %w", err)
		}
	}
	return b.Flush()
}

// ReadJSONLines reads the output of WriteJSONLines. The rounds must be consecutive and start at 1.
// name is the file name to use in error messages.
func ReadJSONLines(r io.Reader, name string) (points []Point, err error) {
	b, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for line := range bytes.Lines(b) {
		var p Point
		err := json.Unmarshal(line, &p)
		if err == nil && p.Round != len(points)+1 {
			err = fmt.Errorf("found round %d; expected round %d", p.Round, len(points)+1)
		}
		if err == nil && line[len(line)-1] != '\n' {
			err = errors.New("the line is truncated")
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, len(points)+1, err)
		}
		points = append(points, p)
	}
	return points, nil
}

// pointColumns are the columns that WriteCSV always writes.
var pointColumns = []string{"round", "accuracy", "loss", "model_digest", "updates", "dropped",
	"late", "skipped", "virtual_seconds", "sent_bytes", "received_bytes", "auc", "saturated",
	"warnings"}

// WriteCSV writes points as CSV with a header row. The metrics in Point.Details come last, sorted
// by name. Metrics that were not evaluated are left empty.
func WriteCSV(w io.Writer, points []Point) error {
	if err := csvwriter.New(w).WriteAll(CSVRows(points)); err != nil {
		return fmt.Errorf("write rounds: %w", err)
	}
	return nil
}

// CSVRows returns the cells that WriteCSV writes.
func CSVRows(points []Point) [][]string {
	all := map[string]float64{}
	for _, p := range points {
		maps.Copy(all, p.details().Metrics)
	}
	names := slices.Sorted(maps.Keys(all))
	rows := [][]string{slices.Concat(pointColumns, names)}
	number := func(v float64) string {
		if math.IsNaN(v) {
			return ""
		}
		return strconv.FormatFloat(v, 'g', -1, 64)
	}
	for _, p := range points {
		auc := ""
		if p.AUC != nil {
			auc = number(*p.AUC)
		}
		row := []string{
			strconv.Itoa(p.Round), number(p.Accuracy), number(p.Loss), p.Digest, strconv.Itoa(p.Counted),
			strconv.Itoa(p.Dropped), strconv.Itoa(p.Late),
			p.Skipped, number(p.Seconds), fmt.Sprint(p.Sent), fmt.Sprint(p.Received), auc,
			fmt.Sprint(p.Saturated), strings.Join(p.details().Warnings, " | "),
		}
		for _, name := range names {
			v, ok := p.details().Metrics[name]
			if !ok {
				v = math.NaN()
			}
			row = append(row, number(v))
		}
		rows = append(rows, row)
	}
	return rows
}
