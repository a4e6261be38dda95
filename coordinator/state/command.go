package state

import (
	"bytes"
	"fmt"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MaxCommand is the largest encoded command: entries carry decisions and digests, never weights.
const MaxCommand = 64 << 10

// commandVersion is the version of all commands so far.
const commandVersion = 1

// Encode sets the command's version and encodes it for the log.
func Encode(c *choirv1.Command) ([]byte, error) {
	c.Version = commandVersion
	b, err := canonical(c)
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	if len(b) > MaxCommand {
		return nil, fmt.Errorf("encode command: %d bytes, at most %d are allowed", len(b), MaxCommand)
	}
	return b, nil
}

// canonical returns the only encoding of a command that DecodeCommand accepts.
func canonical(c *choirv1.Command) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(c)
}

// DecodeCommand decodes what Encode returned. It refuses another version, an unknown field, a
// missing body and any other encoding of the same command. It does not pass on errors of the
// protobuf package, because their texts may differ between builds and must be the same on every
// replica.
func DecodeCommand(b []byte) (*choirv1.Command, error) {
	c := &choirv1.Command{}
	switch {
	case len(b) > MaxCommand:
		return nil, fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrFormat, len(b), MaxCommand)
	case proto.Unmarshal(b, c) != nil:
		return nil, fmt.Errorf("%w: malformed", ErrFormat)
	case c.Version > commandVersion:
		return nil, fmt.Errorf("%w: version %d, want %d: %w", ErrFormat, c.Version, commandVersion,
			ErrNewer)
	case c.Version != commandVersion:
		return nil, fmt.Errorf("%w: version %d, want %d", ErrFormat, c.Version, commandVersion)
	case hasUnknown(c.ProtoReflect()) || writtenByNewer(c):
		return nil, fmt.Errorf("%w: unknown field: %w", ErrFormat, ErrNewer)
	case c.Body == nil:
		return nil, fmt.Errorf("%w: no body", ErrFormat)
	}
	if again, err := canonical(c); err != nil || !bytes.Equal(again, b) {
		return nil, fmt.Errorf("%w: not the canonical encoding", ErrFormat)
	}
	return c, nil
}

// hasUnknown reports whether a message, or any message inside it, has unknown fields.
func hasUnknown(m protoreflect.Message) bool {
	if len(m.GetUnknown()) > 0 {
		return true
	}
	found := false
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				found = found || hasUnknown(v.List().Get(i).Message())
			}
		default:
			found = hasUnknown(v.Message())
		}
		return !found
	})
	return found
}
