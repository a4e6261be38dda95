// Package examples converts a table's rows into the examples that a job trains and evaluates on,
// within the node's memory budget. Examples that fit in memory are cached between rounds. Otherwise
// they are streamed from the store on each pass, one buffer of rows at a time. See
// docs/explanation/memory.md for the effect on each training method.
//
//	pool := examples.NewPool(budget)
//	r, err := pool.Round(table, schema)     // one snapshot
//	defer r.Close()
//	sums, err := r.Evaluate(stats, task, predictor, outputs)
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
	// MinMemory is the smallest memory budget. It covers the program, a small model and a few
	// megabytes of rows.
	MinMemory = 48 * mib
	// programMemory is the memory that a node needs apart from rows and models, including headroom
	// for garbage collection.
	programMemory = 32 * mib
	// minRowMemory is the memory that is always available for rows, even if models use their whole
	// share of the budget. It comes out of the garbage collection headroom in programMemory.
	minRowMemory = 20 * mib
	// nonGoMemory is the memory that Go's runtime does not account for, plus a safety margin.
	nonGoMemory = 12 * mib
	// fallbackMemory is the default budget if the system does not report its memory size. It is
	// also the largest default budget for a 32-bit process, which must leave address space for
	// memory-mapping the store.
	fallbackMemory = 1 << 30

	// DefaultMaxRows is the default limit on the number of rows in a round.
	DefaultMaxRows = fedavg.MaxExamples
)

// Budget limits the memory and rows that a node uses for rounds and model comparisons, across all
// tables and jobs.
type Budget struct {
	Memory int64 // limit for the whole process, in bytes
	// Explicit is true if the node owner configured Memory. Otherwise Memory is only a default, and
	// work that cannot be streamed may exceed it.
	Explicit bool
	MaxRows  int // maximum number of rows per split in a round
}

// NewBudget returns the budget for a memory size such as "64MiB" and a row limit. An empty size
// means half of the machine's or container's memory, and 0 rows means DefaultMaxRows.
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
		return 0, fmt.Errorf("expected at least %s, the minimum memory for choir and a small model",
			memory.FormatSize(MinMemory))
	}
	return size, err
}

// SoftLimit returns the Go runtime memory limit that keeps the process within the budget.
func (b Budget) SoftLimit() int64 { return b.Memory - nonGoMemory }

// forRows returns the maximum memory for rows and examples. Three quarters of this memory is for
// the current round. The last quarter is for model comparisons, which may run during a round.
func (b Budget) forRows() int64 { return (b.Memory - programMemory) / 8 * 5 }

// forHistories returns the maximum memory for the indexes of history features.
func (b Budget) forHistories() int64 { return b.forRows() / 3 * 2 }

// ForPersonalization returns the maximum memory for training a personal model.
func (b Budget) ForPersonalization() int64 { return b.forModels() / 4 }

// MemoryError is returned for work that does not fit in the memory budget and cannot be streamed.
type MemoryError struct {
	text string
	// Public is a version of the error message that is safe to send to the coordinators. It states
	// the required and the available memory. It is empty if these sizes would reveal something
	// about the node's rows.
	Public string
}

func (e *MemoryError) Error() string { return e.text }

// memoryError returns the error for work that does not fit in memory. `what` describes the work,
// and `need` is its size in bytes. `enough` is the smallest budget that would suffice. `otherwise`
// suggests a fix other than raising the budget.
func (b Budget) memoryError(what string, need, enough int64, otherwise string) *MemoryError {
	if !b.Explicit {
		return &MemoryError{text: fmt.Sprintf("%s: about %s needed, which is too much for this "+
			"machine; %s", what,
			memory.FormatSize(need), otherwise)}
	}
	return &MemoryError{text: fmt.Sprintf("%s: about %s needed (%s including choir and its other "+
		"work), which exceeds this node's memory budget of %s; set memory: %[3]s in the node's "+
		"configuration, or %[5]s",
		what, memory.FormatSize(need), memory.FormatSize(enough), memory.FormatSize(b.Memory), otherwise)}
}

// forModels returns the total memory for models that are being served, loaded or trained.
func (b Budget) forModels() int64 { return (b.Memory - programMemory) / 16 * 11 }

// minMemoryFor returns the smallest budget that leaves the given number of bytes for models.
func minMemoryFor(models int64) int64 { return programMemory + (models/11+1)*16 }

// rowsBeside returns the memory that is left for rows and examples while models occupy the given
// number of bytes. The result never exceeds b.forRows().
func (b Budget) rowsBeside(models int64) int64 {
	return min(b.forRows(), minRowMemory+max(b.forModels()-models, 0))
}

// checkModel returns an error if work on a model does not fit in the memory budget. It adds up
// three sizes:
//
//   - `bytes` is the memory that the work needs.
//   - `held` is the memory of the updates that are waiting to be masked.
//   - `served` is the memory of the models that the node serves.
func (b Budget) checkModel(bytes, held, served int64) error {
	what := "the model and its update"
	bytes += held + served
	if held > 0 {
		what += ", including " + memory.FormatSize(held) + " for updates that are waiting to be masked"
	}
	if served > 0 && bytes-served <= b.forModels() {
		what += ", including " + memory.FormatSize(served) + " for the models that the node serves"
	}
	enough, has := minMemoryFor(bytes), b.Memory
	// The machine itself has too little memory, so the error must not suggest raising the budget.
	if fits, available := memory.Fits(programMemory + bytes); !fits {
		b.Explicit, enough, has = false, programMemory+bytes, available
		what += " (the node has " + memory.FormatSize(available) +
			" available, of which choir itself uses " +
			memory.FormatSize(programMemory) + ")"
	} else if !b.Explicit || bytes <= b.forModels() {
		return nil
	}
	short := b.memoryError(what, bytes, enough, "train a smaller model")
	short.Public = formatShortage(enough, has)
	return short
}

func formatShortage(enough, has int64) string {
	return fmt.Sprintf("it needs about %s, but the node has %s", memory.FormatSize(enough),
		memory.FormatSize(has))
}

// HistoryRows returns how many of a table's newest rows are used to look up customers' item
// histories for predictions. 0 means all rows. The node's recommenders share this limit. It leaves
// room for a second copy, which a round, an evaluation or the next release needs, and for
// catalogues of the given size in bytes.
func (b Budget) HistoryRows(catalogues int64) int {
	if !b.Explicit {
		return 0
	}
	// A new limit can reload the histories, so it moves in steps. The last two always remain.
	const steps = 16
	step := b.forRows() / steps
	taken := min((catalogues+step/2)/step, steps-2) * step
	return int(min((b.forRows()-taken)/2/holdingBytes, allRows))
}

// RecentPredictionBytes returns the memory limit for predictions that await feedback. 0 means no
// limit.
func (b Budget) RecentPredictionBytes() int64 {
	if !b.Explicit {
		return 0
	}
	return b.forRows() / 4
}

// RequestBytes returns the memory limit for the prediction server's in-flight requests. 0 means no
// limit.
func (b Budget) RequestBytes() int64 {
	if !b.Explicit {
		return 0
	}
	return b.forRows() / 4
}

// holdingBytes is the memory that schemas.Holdings or a basket.Log needs per row, assuming about
// five rows per row owner.
const holdingBytes = 40
