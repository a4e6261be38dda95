package trainer

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
)

// digests returns the digest of each float32 tensor in the model file, keyed by tensor name. It
// skips tensors with a single value. checkUntied uses the digests to check that personal tensors
// stay on the node. If the model has no personal tensors, the map is empty.
func (s *Session) digests() (map[string]string, error) {
	all := map[string]string{}
	if len(s.model.External.Personal) == 0 {
		return all, nil
	}
	heads, err := parseHeader(s.header)
	if err != nil {
		return nil, err
	}
	for name, head := range heads {
		from, size := int64(len(s.header))+head.Offsets[0], head.Offsets[1]-head.Offsets[0]
		if head.DType != "F32" || size <= 4 {
			continue
		}
		h := sha256.New()
		if _, err := io.Copy(h, io.NewSectionReader(s.file, from, size)); err != nil {
			return nil, fmt.Errorf("read tensor %s: %w", name, err)
		}
		all[name] = string(h.Sum(nil))
	}
	return all, nil
}

// checkUntied returns an error if training copied a personal tensor, which must stay on the node,
// into a tensor that is sent to the coordinators. This happens if the trainer ties the two weights
// without declaring it. `before` holds the tensors' digests from before training.
func (s *Session) checkUntied(before map[string]string) error {
	after, err := s.digests()
	personal, own := s.model.External.Personal, map[string]string{}
	for _, name := range personal {
		own[after[name]] = name
	}
	for name, digest := range after {
		if own[digest] != "" && digest != before[name] && !slices.Contains(personal, name) {
			return fmt.Errorf("tensor %s is a copy of the personal tensor %s; list both in "+
				"architecture.personal", name, own[digest])
		}
	}
	return err
}
