// Package nodesample passes a served model and a node's rows to choir node compare. They use
// the node's control socket, which only its owner can open, and are never written to disk. The
// command trains the local models, so that the node's rounds and predictions keep their memory.
package nodesample

import (
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/basket"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/personal"
	choirv1 "choir.example/proto/choir/v1"
)

// Header describes the served model, and how the test rows were chosen.
type Header struct {
	Node    string
	Version uint64
	Release []byte           // the served model's file
	Job     *choirv1.JobSpec // nil if the node has not kept it
	// Personalised is true if the node adapts the release to its rows. Personal is then the served
	// personal model, or nil if that is not trained yet or may have read the test rows.
	Personalised bool
	Personal     *personal.Model
	// Reserved is true if the test rows are the table's test split. Otherwise all test rows arrived
	// after the release.
	Reserved  bool
	Truncated bool               // the oldest training rows were left out to save memory
	Unlisted  int64              // number of further test rows, whose label the release does not list
	Known     []float64          // the labels from which the node's baselines predict later rows
	Live      livequality.Record // what choir node status shows
	// Served and Local replace the rows of a basket recommender. They list the same test baskets.
	Served, Local []basket.Outcome
}

// Split indexes Sample.Splits.
type Split int

// The splits of a sample.
const (
	Train Split = iota
	Validation
	Test
)

// Rows holds rows of the release's schema.
type Rows = scorecard.Batch

// Sample is what a node provides for one comparison.
type Sample struct {
	Header
	Splits [Test + 1]Rows
}

// frame is one message of the stream. The last one has a header or an error.
type frame struct {
	Split  Split
	Batch  Rows
	Header []byte // JSON, which is how a personal model is serialised
	Error  string
}

// Write streams the rows that `produce` adds, followed by its result.
func Write(w io.Writer, produce func(add func(Split, Rows) error) (Header, error)) error {
	out, last := gob.NewEncoder(w), frame{}
	h, err := produce(func(s Split, rows Rows) error {
		return out.Encode(frame{Split: s, Batch: rows})
	})
	if err == nil {
		last.Header, err = json.Marshal(h)
	}
	if err != nil {
		last.Error = err.Error()
	}
	return out.Encode(last)
}

// Read reads what Write wrote.
func Read(r io.Reader) (*Sample, error) {
	in, s := gob.NewDecoder(r), &Sample{}
	for {
		var f frame
		switch err := in.Decode(&f); {
		case err != nil:
			return nil, fmt.Errorf("read the node's rows: %w", err)
		case f.Error != "":
			return nil, errors.New(f.Error)
		case f.Header != nil:
			return s, json.Unmarshal(f.Header, &s.Header)
		}
		to := &s.Splits[f.Split]
		to.Rows, to.Has = append(to.Rows, f.Batch.Rows...), append(to.Has, f.Batch.Has...)
		to.Naive = append(to.Naive, f.Batch.Naive...)
	}
}
