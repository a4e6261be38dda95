package review

import "fmt"

// WholePPM is the share of all rows, in millionths.
const WholePPM = 1_000_000

// All reports whether the window has all rows, also those that come later and are older.
func (w Window) All() bool { return w.Newest == 0 || w.Newest >= WholePPM }

// Coarse returns the window with its share rounded up to the end of a band.
func (w Window) Coarse() Window {
	for band := 0; !w.All(); band++ {
		if end := BandEnd(band); end >= w.Newest {
			return Window{w.At, end}
		}
	}
	return w
}

// Check refuses a window that no leader makes.
func (w Window) Check() error {
	if w != (Window{}) && (w.At < 0 || w.Newest < 1 || w.Newest > WholePPM) {
		return fmt.Errorf("a window of %d millionths of the rows at %d ms, want 1 to %d at a time "+
			"since 1970", w.Newest, w.At, WholePPM)
	}
	return nil
}
