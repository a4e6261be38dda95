package schemas

import "fmt"

// WithoutEncoder checks that a schema can be used where text encoders are unavailable. The place
// argument describes that destination, such as "an ONNX file". The error names the first column
// that needs an encoder, and includes a fix. s may be nil.
func WithoutEncoder(s *Schema, place string) error {
	for i := 0; s != nil && i < len(s.Columns); i++ {
		if c := &s.Columns[i]; c.Encoder != "" {
			return fmt.Errorf("column %s needs the encoder %s, which %s cannot include. Distil a "+
				"student model, which needs no encoder: run choir model compress FILE "+
				"--validation ROWS --public TEXTS --out small, then use small/student.safetensors",
				c.Name, c.Encoder, place)
		}
	}
	return nil
}
