package kernel

import "fmt"

// Pool describes one row of square pooling windows over a multi-channel image. Distances are
// measured in float32 elements.
type Pool struct {
	Columns  int // number of pooling windows, at least 1
	Channels int // channels of the image, at least 1; each is pooled separately
	Kernel   int // side length of a window in pixels, at least 1
	Step     int // distance in floats from one pooling window to the next
	Width    int // distance in floats from one row of the image to the next
}

// MaxPool writes the maximum of each channel in each window to dst, or NaN if any of the values is
// NaN. src starts at the first pixel of the first window. dst has one pixel per window.
func MaxPool(dst, src []float32, p Pool) {
	p.check(len(dst), len(src))
	for lo, part := 0, p.part(); lo < p.Columns; lo += part.Columns {
		part.Columns = min(part.Columns, p.Columns-lo)
		active.maxPool(dst[lo*p.Channels:], src[lo*p.Step:], part)
	}
}

// RoutePool is the backward pass of MaxPool. `src` and `top` are MaxPool's input and output, and
// `grad` is the gradient of that output. RoutePool writes the gradient of the input to `dst`, and
// leaves `grad` undefined.
//
// Each window's gradient goes to the first position that holds the window's maximum. The other
// positions get 0. Set `add` if windows overlap, so that the result is added to `dst`.
func RoutePool(dst, grad, src, top []float32, p Pool, add bool) {
	p.check(len(grad), len(src))
	p.check(len(top), len(dst))
	for lo, part := 0, p.part(); lo < p.Columns; lo += part.Columns {
		part.Columns = min(part.Columns, p.Columns-lo)
		active.routePool(dst[lo*p.Step:], grad[lo*p.Channels:], src[lo*p.Step:],
			top[lo*p.Channels:], part,
			add)
	}
}

// check panics if p is invalid or a slice is too short for it. Its arguments are the length of the
// pooled output and the length of the input image.
func (p Pool) check(windows, image int) {
	if p.Columns < 1 || p.Channels < 1 || p.Kernel < 1 || p.Step < 0 || p.Width < 0 ||
		windows < p.Columns*p.Channels ||
		image < (p.Columns-1)*p.Step+(p.Kernel-1)*p.Width+p.Kernel*p.Channels {
		panic(fmt.Sprintf("kernel: slices are too short for %+v: the image has %d floats and the "+
			"output has %d", p, image, windows))
	}
}

// part returns a copy of p with few enough pooling windows for one call to an assembly kernel. Such
// calls must be short, because the Go scheduler cannot preempt assembly.
func (p Pool) part() Pool {
	if each := p.Kernel * p.Kernel * p.Channels; p.Columns*each > block {
		p.Columns = max(1, block/each)
	}
	return p
}
