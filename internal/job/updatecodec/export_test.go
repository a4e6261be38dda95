package updatecodec

import "choir.example/privacy/secagg"

// Layout lets a test mask numbers that no update has.
func Layout(r Round, unit uint64, weights []uint64, evaluates bool) secagg.Layout {
	f, _ := r.frame(unit, weights, evaluates)
	return f.layout
}
