package trainer

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
)

// tensorDigests returns the digests of the float32 tensors that have the size of a personal tensor,
// by name. It skips tensors with a single value. body holds the part of the file after the header.
func tensorDigests(header []byte, body io.ReaderAt, personal []string) (map[string]string, error) {
	all := map[string]string{}
	if len(personal) == 0 {
		return all, nil
	}
	heads, err := parseHeader(header)
	if err != nil {
		return nil, err
	}
	sizes := map[int64]bool{}
	for _, name := range personal {
		sizes[heads[name].size()] = true
	}
	for name, head := range heads {
		if head.DType != "F32" || head.size() <= 4 || !sizes[head.size()] {
			continue
		}
		h := sha256.New()
		if _, err := io.Copy(h, io.NewSectionReader(body, head.Offsets[0], head.size())); err != nil {
			return nil, fmt.Errorf("read tensor %s: %w", name, err)
		}
		all[name] = string(h.Sum(nil))
	}
	return all, nil
}

// digests returns the tensorDigests of the session's file.
func (s *Session) digests() (map[string]string, error) {
	body := io.NewSectionReader(s.file, int64(len(s.header)), s.file.size)
	return tensorDigests(s.header, body, s.model.External.Personal)
}

// digestsBefore returns the tensorDigests of the model that the next training starts from.
func (s *Session) digestsBefore() (map[string]string, error) {
	if s.shared != nil && !s.trained {
		return s.shared.digests, nil // the file may hold another session's result
	}
	return s.digests()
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
