package jobfile

import (
	"fmt"
	"io"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// inheritAdapter drops the description of an adapter if the job's starting release has none.
func (s *Submission) inheritAdapter(start *choirv1.Release, stderr io.Writer) error {
	if !jobspec.DescribesAdapter(s.file.Architecture) || !lacksAdapter(start.Algorithm) {
		return nil
	}
	return s.withoutAdapter(stderr, "the job's starting release has none; check that it was "+
		"trained with the same configuration and base, or remove the start key")
}

// keepAdapter drops the description of an adapter if the job to update has none. An update never
// replaces the job's model.
func (s *Submission) keepAdapter(present *choirv1.JobSpec, stderr io.Writer) error {
	if !jobspec.DescribesAdapter(s.file.Architecture) || !lacksAdapter(present.Algorithm) {
		return nil
	}
	return s.withoutAdapter(stderr, "the job was submitted without it; only a new job can add it")
}

// lacksAdapter reports whether a job's encoded settings are known to describe no adapter.
func lacksAdapter(algorithm []byte) bool {
	settings, err := jobspec.Settings(&choirv1.JobSpec{Algorithm: algorithm})
	return len(algorithm) > 0 && err == nil && !jobspec.DescribesAdapter(settings.Architecture)
}

// withoutAdapter removes the description from the job and its model, and prints a note. `why` gives
// the reason and the fix.
func (s *Submission) withoutAdapter(stderr io.Writer, why string) (err error) {
	fmt.Fprintf(stderr, "%s: releases will have no description of the adapter's configuration and "+
		"base because %s\n", s.path, why)
	layers := slices.Clone(s.file.Architecture.Layers)
	layers[0].Name, s.file.Architecture.Layers = "", layers
	if s.Spec, err = s.resolve(); err != nil || s.Model == nil {
		return err
	}
	m, err := model.DecodeAny(s.Model)
	if err != nil {
		return err
	}
	network := m.Network.Spec()
	network.Layers, m.External.Adapter = layers, nil
	if m.Network, err = network.Compile(); err != nil {
		return err
	}
	s.Model, err = m.Encode()
	return err
}
