package review

import "fmt"

// WholePPM is the value of Window.Newest that selects all rows: 100 % in millionths.
const WholePPM = 1_000_000

// All reports whether the window selects every row, including old rows that are imported later.
func (w Window) All() bool { return w.Newest == 0 || w.Newest >= WholePPM }

// Coarse returns the window with its fraction of rows rounded up, so that it covers a whole number
// of age bands (see BandEnd).
func (w Window) Coarse() Window {
	for band := 0; !w.All(); band++ {
		if end := BandEnd(band); end >= w.Newest {
			return Window{w.At, end}
		}
	}
	return w
}

// Check returns an error if the window's time or fraction is out of range.
func (w Window) Check() error {
	if w != (Window{}) && (w.At < 0 || w.Newest < 1 || w.Newest > WholePPM) {
		return fmt.Errorf("invalid row window: the fraction of rows is %d ppm and the Unix time is %d "+
			"ms; expected 1 to %d ppm and a non-negative time", w.Newest, w.At, WholePPM)
	}
	return nil
}
