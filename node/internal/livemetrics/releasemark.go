package livemetrics

import "choir.example/node/internal/examples"

// ReleaseMark returns a position in the order of arrival after which no row can have trained or
// selected a served release.
func (w *Monitor) ReleaseMark(name string, version uint64) examples.Mark {
	switch h, known := w.historyOf(name); {
	case !known:
		return examples.EndOf(w.Now().Add(day))
	case h.Release != version: // the release has just arrived, and Flush has moved the mark
		return h.Mark
	default:
		return h.ReleaseMark
	}
}
