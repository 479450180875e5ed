// SPDX-License-Identifier: BSD-3-Clause
package main

// #cgo pkg-config: posthaste
// #include <posthaste.h>
import "C"
import ("fmt"; "os"; "unsafe")

func main() {
	var answer *C.ph_message
	agent := C.ph_open(C.CString(os.Args[1]), nil)
	if agent != nil && C.ph_request(agent, C.ph_to(C.CString("greet/hello")), unsafe.Pointer(C.CString("Ada")), 3, 2000, &answer) == 0 {
		quoted := fmt.Sprintf("%q", C.GoStringN((*C.char)(unsafe.Pointer(answer.data)), C.int(answer.bytes)))
		fmt.Println(quoted[1 : len(quoted)-1])
	}
}
