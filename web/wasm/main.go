//go:build js

// Command wasm is compiled to choir.wasm. It holds one release and makes predictions for choir.js.
//
// Its argument is the name of a global JavaScript function. At startup it calls that function with
// two callbacks, load(bytes) and predict(json), which return the JSON replies of package bridge.
package main

import (
	"os"
	"syscall/js"

	"choir.example/web/internal/bridge"
)

func main() {
	var b bridge.Bridge
	load := js.FuncOf(func(_ js.Value, args []js.Value) any {
		file := make([]byte, args[0].Length())
		js.CopyBytesToGo(file, args[0])
		return b.Load(file)
	})
	predict := js.FuncOf(func(_ js.Value, args []js.Value) any {
		return b.Predict(args[0].String())
	})
	js.Global().Call(os.Args[1], load, predict)
	select {}
}
