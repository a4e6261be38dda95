// Package examples turns a table's rows into what a job learns from, within a budget of memory.
// Examples that fit are kept between rounds. Others are read from the store again for each pass, a
// window at a time. docs/explanation/memory.md says what that means for each way of learning.
//
//	pool := examples.NewPool(budget)
//	r, err := pool.Round(table, schema)     // one snapshot
//	defer r.Close()
//	sums, err := r.Evaluate(stats, judge, predictor, outputs)
//	err = r.Train(stats, &work, false)
package examples

import (
	"cmp"
	"fmt"
	"strconv"

	"choir.example/fedavg"
	"choir.example/internal/platform/memory"
)

const (
	mib = 1 << 20
	// MinMemory is the smallest budget: the program, a small model, and some megabytes of rows.
	MinMemory = 48 * mib
	// programMemory is what a node needs without rows and models, with room for its garbage.
	programMemory = 32 * mib
	// minRowMemory is the part of that room which rows keep, however large the models are.
	minRowMemory = 20 * mib
	// nonGoMemory is the memory of a node that Go's runtime does not count, and a margin.
	nonGoMemory = 12 * mib
	// fallbackMemory is the budget where the system does not say how much memory it has. A process
	// with 32 bits has no more by default, because it must also map its store.
	fallbackMemory = 1 << 30

	// DefaultMaxRows is the default limit of rows in a round.
	DefaultMaxRows = fedavg.MaxExamples
)

// Budget bounds what a node's rounds and comparisons use, over all its tables and jobs.
type Budget struct {
	Memory   int64 // bytes of the whole process
	Explicit bool  // whether the owner chose Memory; if not, what cannot stream may exceed it
	MaxRows  int   // most rows of a part in a round
}

// NewBudget returns the budget for a size such as "64MiB" and a number of rows. An empty size is
// half of the machine's or container's memory, and 0 rows are DefaultMaxRows.
func NewBudget(size string, rows int) (b Budget, err error) {
	b = Budget{Explicit: size != "", MaxRows: cmp.Or(rows, DefaultMaxRows)}
	if b.Explicit {
		b.Memory, err = parseSize(size)
		return b, err
	}
	all, known := memory.Available()
	b.Memory = max(all/2, MinMemory)
	if !known {
		b.Memory = fallbackMemory
	}
	if strconv.IntSize == 32 {
		b.Memory = min(b.Memory, fallbackMemory)
	}
	return b, nil
}

func parseSize(text string) (int64, error) {
	size, err := memory.ParseSize(text)
	if err == nil && size < MinMemory {
		return 0, fmt.Errorf("want at least %s, which the program and a small model need",
			memory.FormatSize(MinMemory))
	}
	return size, err
}

// SoftLimit is the limit for Go's runtime that keeps the process within the budget.
func (b Budget) SoftLimit() int64 { return b.Memory - nonGoMemory }

// forRows is the most memory for rows and examples. Rounds, which run one at a time, get three
// quarters. The node's comparisons, which may run beside a round, get the rest.
func (b Budget) forRows() int64 { return (b.Memory - programMemory) / 8 * 5 }

// ForPersonalization is the most memory that the training of a personal model claims.
func (b Budget) ForPersonalization() int64 { return b.forModels() / 4 }

// MemoryError says that something cannot stream, and does not fit into the budget.
type MemoryError struct {
	text string
	// Public are what others may know. They are empty if they follow from the node's rows.
	Public string
}

func (e *MemoryError) Error() string { return e.text }

// memoryError returns the error for something that needs so many bytes, and would fit a budget of
// enough.
func (b Budget) memoryError(what string, need, enough int64, otherwise string) *MemoryError {
	if !b.Explicit {
		return &MemoryError{text: fmt.Sprintf("%s: about %s, too much for this machine; %s", what,
			memory.FormatSize(need), otherwise)}
	}
	return &MemoryError{text: fmt.Sprintf("%s: about %s; with the program and its other work that "+
		"is %s, too much for this node's memory of %s; set memory: %[3]s in its configuration, "+
		"or %[5]s", what, memory.FormatSize(need), memory.FormatSize(enough), memory.FormatSize(b.Memory), otherwise)}
}

// forModels is the memory for all models together: served, loading and in training.
func (b Budget) forModels() int64 { return (b.Memory - programMemory) / 16 * 11 }

// minMemoryFor returns the least memory whose share for models is so many bytes.
func minMemoryFor(models int64) int64 { return programMemory + (models/11+1)*16 }

// rowsBeside is forRows while models take so many bytes.
func (b Budget) rowsBeside(models int64) int64 {
	return min(b.forRows(), minRowMemory+max(b.forModels()-models, 0))
}

// checkModel refuses work on a model that takes so many bytes, while others are held for masked
// rounds or served.
func (b Budget) checkModel(bytes, held, served int64) error {
	what := "the model and its update"
	bytes += held + served
	if held > 0 {
		what += ", with " + memory.FormatSize(held) + " for updates that wait for their masks"
	}
	if served > 0 && bytes-served <= b.forModels() {
		what += ", with " + memory.FormatSize(served) + " for the models that the node serves"
	}
	enough, has := minMemoryFor(bytes), b.Memory
	if fits, available := memory.Fits(programMemory + bytes); !fits { // no setting helps
		b.Explicit, enough, has = false, programMemory+bytes, available
		what += " (the node can get " + memory.FormatSize(available) + ", and the program takes " +
			memory.FormatSize(programMemory) + ")"
	} else if !b.Explicit || bytes <= b.forModels() {
		return nil
	}
	short := b.memoryError(what, bytes, enough, "train a smaller model")
	short.Public = formatShortage(enough, has)
	return short
}

func formatShortage(enough, has int64) string {
	return fmt.Sprintf("it needs about %s and has %s", memory.FormatSize(enough),
		memory.FormatSize(has))
}

// HistoryRows is the number of a table's newest rows from which predictions know what customers
// have; 0 means all. Several recommenders share it.
func (b Budget) HistoryRows() int {
	if !b.Explicit {
		return 0
	}
	return int(min(b.forRows()/2/holdingBytes, allRows))
}

// RecentPredictionBytes is the memory for predictions that wait for feedback; 0 means no limit.
func (b Budget) RecentPredictionBytes() int64 {
	if !b.Explicit {
		return 0
	}
	return b.forRows() / 4
}

// RequestBytes is the memory for the requests that the prediction server works on; 0 means no
// limit.
func (b Budget) RequestBytes() int64 {
	if !b.Explicit {
		return 0
	}
	return b.forRows() / 4
}

// holdingBytes is what data.Holdings needs for a row, if an owner has about five.
const holdingBytes = 40
