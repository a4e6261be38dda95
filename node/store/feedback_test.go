package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"

	"go.etcd.io/bbolt"
)

// All feedback is stored as rows of a single import. Each prediction counts once.
func TestFeedbackIsOneImport(t *testing.T) {
	s := toyStore(t, t.TempDir(), 2)
	at := time.Date(2026, 5, 6, 7, 8, 9, 0, time.UTC)
	before := s.Revision()
	for i := range 3 {
		if err := s.AddExample(fmt.Sprint("p", i), schemas.Row{float64(i), 1, 0, 1, 1},
			at.Add(time.Duration(i)*time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	if s.Revision() == before {
		t.Error("who keeps rows in memory is not told")
	}
	for _, row := range []schemas.Row{{1, 1, 0, 1, 1}, {1, 1, 0, 1, 0}} {
		if err := s.AddExample("p1", row, at); !errors.Is(err, ErrAnswered) {
			t.Errorf("answered twice: %v", err)
		}
	}
	for range 2 {
		wantCount(t, s, Train, 5)
		wantCount(t, s, Validation, 0)
		list := s.List()
		if i := list[1]; len(list) != 2 || i.ID != FeedbackID || i.File != "feedback" ||
			i.Rows != 3 || i.Train != 3 || !i.Time.Equal(at.Add(2*time.Hour)) {
			t.Errorf("the list is %+v", list)
		}
		s = reopen(t, s)
	}
	rows, err := s.Rows(Train)
	if got, want := fmt.Sprint(rows[2:], err),
		"[[0 1 0 1 1] [1 1 0 1 1] [2 1 0 1 1]] <nil>"; got != want {
		t.Errorf("rows are %s, want %s", got, want)
	}
	if gone, err := s.Delete(FeedbackID); err != nil || gone.Rows != 3 {
		t.Errorf("%+v, %v", gone, err)
	}
	wantNothing(t, s, 1)
	// after the deletion the same prediction is accepted again
	addExample(t, s, "p1", schemas.Row{1, 1, 0, 1, 0})
	wantCount(t, reopen(t, s), Train, 3)
}

func TestBadFeedbackIsRefused(t *testing.T) {
	s := openTestStore(t, t.TempDir())
	good := schemas.Row{1, 1, 0, 1, 1}
	nodetest.WantError(t, s.AddExample("p", good, time.Now()), "no schema yet")
	if err := s.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	nodetest.WantError(t, s.AddExample("", good, time.Now()), "no id")
	nodetest.WantError(t, s.AddExample("p", good[1:], time.Now()), "4 values; expected 5")
	nodetest.WantError(t, s.AddExample("p", schemas.Row{1, 1, 0, 1, math.NaN()}, time.Now()),
		"column y")
	wantNothing(t, s, 0)
	addExample(t, s, "p", good)
}

// The file does not contain prediction ids. A missing entry in the index of predictions with
// feedback is restored.
func TestAnsweredPredictionsAreKept(t *testing.T) {
	s := toyStore(t, t.TempDir(), 0)
	addExample(t, s, "prediction-4711", schemas.Row{1, 1, 0, 1, 1})
	dir := s.db().Path()[:len(s.db().Path())-len("/store.db")]
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for path, body := range nodetest.ReadFiles(t, dir) {
		if bytes.Contains(body, []byte("prediction-4711")) {
			t.Errorf("%s names the prediction", path)
		}
	}
	raw(t, dir, func(btx *bbolt.Tx) error { return empty(btx, []byte("answered")) })
	err := openTestStore(t, dir).AddExample("prediction-4711", schemas.Row{1, 1, 0, 1, 1},
		time.Now())
	if !errors.Is(err, ErrAnswered) {
		t.Errorf("answered twice: %v", err)
	}
}
