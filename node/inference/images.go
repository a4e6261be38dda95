package inference

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/schemas"

	"golang.org/x/sync/semaphore"
)

// A small file can stand for a large image. So requests with images say what they need before
// anything is decoded, and wait for each other if they do not fit together.

// maxImages is the largest number of images in a request. It bounds the time of decoding them.
const maxImages = 64

// imageLimiter is the memory for the images of all running requests.
type imageLimiter struct {
	bytes int64
	free  *semaphore.Weighted
}

func newImageLimiter(bytes int64) imageLimiter {
	return imageLimiter{bytes, semaphore.NewWeighted(bytes)}
}

// reserve waits for the memory that the images among the inputs need, as pixels, rows and features.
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
		return nil, fmt.Errorf("input %s: %d images, and this node takes %d at once",
			name, v.Len(), limit)
	}
	rows := int64(v.Len()) * each
	decoding, err := largestImage(&v, imagefile.SizeOf(s.Image), r.bytes-min(rows, r.bytes/2))
	if err != nil {
		return nil, fmt.Errorf("input %s: %w", name, err)
	}
	need := min(rows+decoding, r.bytes)
	// The others only compute, so the wait ends.
	return func() { r.free.Release(need) }, r.free.Acquire(context.Background(), need)
}

// largestImage returns the most memory that decoding one of the images takes. It must fit the room.
func largestImage(v *schemas.Values, to imagefile.Size, room int64) (limit int64, err error) {
	for k := range v.Len() {
		text, ok := "", v.Texts != nil
		if ok {
			text = v.Texts[k]
		} else if v.Mixed != nil {
			text, ok = v.Mixed[k].(string)
		}
		if !ok {
			return 0, fmt.Errorf("row %d: want BYTES with a PNG or JPEG file, as base64 in JSON; "+
				"send pixels as the input %s", k+1, featuresInput)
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
