package predict

import "choir.example/internal/data/schemas"

// openEncoder always returns an error. The WebAssembly build omits text encoders, which would make
// it much larger.
func openEncoder(c *schemas.Column, _ []byte) (textEncoder, error) {
	return nil, schemas.NoEncoder(c, "a web page")
}
