package inference

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/schemas"

	"golang.org/x/sync/semaphore"
)

// A small file can decode to a large image. Requests with images therefore reserve memory before
// anything is decoded, and wait if not enough is free.

// maxImages is the maximum number of images in a request. It limits the time spent decoding.
const maxImages = 64

// imageLimiter limits the total memory used for images by requests in progress.
type imageLimiter struct {
	bytes int64
	free  *semaphore.Weighted
}

func newImageLimiter(bytes int64) imageLimiter {
	return imageLimiter{bytes, semaphore.NewWeighted(bytes)}
}

// reserve waits until there is enough memory for the pixels, rows and features of the input images,
// and reserves it.
func (r imageLimiter) reserve(s *schemas.Schema, in inputs) (release func(), err error) {
	name := s.ImageInput()
	at := slices.IndexFunc(in.tensors, func(t Tensor) bool { return name != "" && t.Name == name })
	if at < 0 {
		return func() {}, nil
	}
	var v schemas.Values
	if err := in.values(at, &v); err != nil {
		return nil, err
	}
	each := 4*int64(s.Features()) + 8*int64(s.Values())
	if limit := min(maxImages, max(r.bytes/2/each, 1)); int64(v.Len()) > limit && v.Numbers == nil {
		return nil, fmt.Errorf("input %s: the request has %d images, but this node accepts at most %d "+
			"per request",
			name, v.Len(), limit)
	}
	rows := int64(v.Len()) * each
	decoding, err := largestImage(&v, imagefile.SizeOf(s.Image), r.bytes-min(rows, r.bytes/2))
	if err != nil {
		return nil, fmt.Errorf("input %s: %w", name, err)
	}
	need := min(rows+decoding, r.bytes)
	// Waiting for memory needs no timeout. Requests that hold image memory never block, so they
	// always release it eventually.
	return func() { r.free.Release(need) }, r.free.Acquire(context.Background(), need)
}

// largestImage returns the maximum number of bytes needed to decode any one of the images. It
// returns an error if an image needs more than the available memory (`room`).
func largestImage(v *schemas.Values, to imagefile.Size, room int64) (limit int64, err error) {
	for k := range v.Len() {
		text, ok := "", v.Texts != nil
		if ok {
			text = v.Texts[k]
		} else if v.Mixed != nil {
			text, ok = v.Mixed[k].(string)
		}
		if !ok {
			return 0, fmt.Errorf("row %d: expected BYTES with a PNG or JPEG file (base64-encoded in "+
				"JSON); to send pixels, use the input %s", k+1, featuresInput)
		}
		f, err := imagefile.OpenText(text)
		if err == nil {
			err = f.Fits(to, room)
		}
		if err != nil {
			return 0, fmt.Errorf("row %d: %w", k+1, err)
		}
		limit = max(limit, f.Memory(to))
	}
	return limit, nil
}
