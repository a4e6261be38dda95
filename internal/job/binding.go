package job

import (
	"cmp"
	"time"

	"choir.example/internal/config/setting"
)

// A binding converts one setting in both directions between a job file (a key of Description) and
// the specification that is sent to the coordinators (a field of JobSpec).
type binding struct {
	// write copies the job file's value to the specification, or returns an error if the value is
	// invalid.
	write func() error
	read  func() error // `read` copies the value from the specification back to the Description.
}

// converted returns a binding between a job file key and a JobSpec field that has a different type
// or unit.
func converted[K, F any](value *K, field *F, write func(K) (F, error), read func(F) K) binding {
	return binding{
		write: func() (err error) {
			*field, err = write(*value)
			return err
		},
		read: func() error {
			*value = read(*field)
			return nil
		},
	}
}

// same returns a binding between a job file key and a JobSpec field that holds the same value
// without conversion.
func same[T comparable](value, field *T) binding {
	var zero T
	return unlessDefault(value, field, zero)
}

// unlessDefault returns a binding that leaves the JobSpec field empty if the job file key has its
// default value. Older coordinators, which do not have the field, then still accept the job.
func unlessDefault[T comparable](value, field *T, fallback T) binding {
	return converted(value, field,
		func(v T) (T, error) { return omitDefault(v, fallback), nil },
		func(f T) T { return cmp.Or(f, fallback) })
}

func omitDefault[T comparable](value, fallback T) (kept T) {
	if value != fallback {
		kept = value
	}
	return kept
}

// name returns a binding for the name of a job or a model. The binding validates the name and
// copies it to a JobSpec field.
func name(key string, value, field *string) binding {
	return converted(value, field, func(v string) (string, error) {
		if err := setting.CheckName(v); err != nil {
			return "", setting.Errorf(key, " %w", err)
		}
		return v, nil
	}, func(f string) string { return f })
}

func percent(value *setting.Percent, field *uint32) binding {
	return same((*uint32)(value), field)
}

// milliseconds returns a binding between a duration in a job file and a JobSpec field in
// milliseconds. The duration must be between 0 and `hi`. If it equals the default (`fallback`), the
// field is left empty.
func milliseconds(
	key string, value *time.Duration, field *uint64, fallback, hi time.Duration,
) binding {
	return converted(value, field,
		func(d time.Duration) (uint64, error) {
			return toMilliseconds(key, omitDefault(d, fallback), 0, hi)
		},
		func(ms uint64) time.Duration { return cmp.Or(fromMilliseconds(ms), fallback) })
}

func toMilliseconds(key string, d, lo, hi time.Duration) (uint64, error) {
	if d < lo || d > hi {
		return 0, setting.Errorf(key, " is %v; expected %v to %v", d, lo, hi)
	}
	return uint64(d / time.Millisecond), nil
}

func fromMilliseconds(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

func fromMillionths[T uint32 | int64](n T) float64 { return float64(n) / 1e6 }
