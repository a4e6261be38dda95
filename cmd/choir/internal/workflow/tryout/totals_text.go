package tryout

import (
	"fmt"

	"choir.example/internal/data/totals"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
)

// Totals describes how lines were summed. Its counts are sums over the nodes.
type Totals struct {
	Lines   int `json:"lines"`
	Totals  int `json:"totals"`
	Used    int `json:"used"` // fewer than Totals if they were sampled
	Series  int `json:"series"`
	Dropped int `json:"dropped_series"`
	Unknown int `json:"unknown_steps"`
	// Unfinished and Future list dates, each with its node if there are several; see totals.Census.
	Unfinished []string `json:"unfinished,omitempty"`
	Future     []string `json:"future,omitempty"`

	knownSteps int // of the node that has the most
}

func (t *Totals) add(node string, c totals.Census, used int) {
	t.Totals, t.Used, t.Series = t.Totals+c.Totals, t.Used+used, t.Series+c.Series
	t.Dropped, t.Unknown = t.Dropped+c.Dropped, t.Unknown+c.Unknown
	t.knownSteps = max(t.knownSteps, c.Known)
	if node != "" {
		node = " (" + names.Display(node) + ")"
	}
	if c.Unfinished != "" {
		t.Unfinished = append(t.Unfinished, c.Unfinished+node)
	}
	if c.Future != "" {
		t.Future = append(t.Future, c.Future+node)
	}
}

// Note says what became of the lines, with one sentence on each line of text.
func (t *Totals) Note() string {
	text := fmt.Sprintf("%s became %s of %d series, zeros included.", format.Count(t.Lines, "line"),
		format.Count(t.Totals, "total"), t.Series)
	add := func(applies bool, pattern string, value any) {
		if applies {
			text += "\n" + fmt.Sprintf(pattern, value)
		}
	}
	add(t.Used < t.Totals, "The models use a random %d of them; their history reads all.", t.Used)
	add(t.Unfinished != nil, "Left out as unfinished: %s.", firstFew(t.Unfinished))
	add(t.Future != nil, "Left out as future dates: the lines from %s.", firstFew(t.Future))
	add(t.Unknown > 0, "Steps that a file does not cover (%d) are unknown, not zero.", t.Unknown)
	add(t.Dropped > 0, "%d series stopped selling long ago and dropped out.", t.Dropped)
	return text
}
