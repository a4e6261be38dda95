package kernel

import "fmt"

// Pool describes a row of square windows over an image with channels. Distances are in float32s.
type Pool struct {
	Columns  int // number of windows, at least 1
	Channels int // channels of the image, at least 1; each is pooled separately
	Kernel   int // side of a window in pixels, at least 1
	Step     int // distance between windows
	Width    int // distance between rows of the image
}

// MaxPool writes the largest value of each channel in each window, or NaN if one is NaN. src begins
// with the first window's first pixel. dst has one pixel for each window.
func MaxPool(dst, src []float32, p Pool) {
	p.check(len(dst), len(src))
	for lo, part := 0, p.part(); lo < p.Columns; lo += part.Columns {
		part.Columns = min(part.Columns, p.Columns-lo)
		active.maxPool(dst[lo*p.Channels:], src[lo*p.Step:], part)
	}
}

// RoutePool passes the gradient of each window to the place in dst, the gradient of the image,
// where src first equals the largest value, which MaxPool wrote to top. The rest of the window gets
// 0. With add, which overlapping windows need, it adds to dst instead. The content of grad is
// undefined afterwards.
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

// check panics if the slices are too short for the windows.
func (p Pool) check(windows, image int) {
	if p.Columns < 1 || p.Channels < 1 || p.Kernel < 1 || p.Step < 0 || p.Width < 0 ||
		windows < p.Columns*p.Channels ||
		image < (p.Columns-1)*p.Step+(p.Kernel-1)*p.Width+p.Kernel*p.Channels {
		panic(fmt.Sprintf("kernel: %+v of an image of %d floats to %d", p, image, windows))
	}
}

// part returns a Pool with no more windows than one call may handle, because assembly is not
// preempted.
func (p Pool) part() Pool {
	if each := p.Kernel * p.Kernel * p.Channels; p.Columns*each > block {
		p.Columns = max(1, block/each)
	}
	return p
}
