package updatecodec

import "choir.example/internal/secagg"

// Layout lets a test mask values that no valid update could contain.
func Layout(r Round, unit uint64, weights []uint64, evaluates bool) secagg.Layout {
	f, _ := r.frame(unit, weights, evaluates)
	return f.layout
}
