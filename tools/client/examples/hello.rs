// SPDX-License-Identifier: BSD-3-Clause. rustc hello.rs -l posthaste
use std::{env::args, ffi::{c_char, c_int, c_void, CString}, ptr::null, slice::from_raw_parts};
#[repr(C)] struct Address([u8; 118]); #[repr(C)] struct Message { ids: [u64; 7], bytes: usize, data: *const u8 }
#[link(name = "posthaste")] extern "C" {
    fn ph_open(routers: *const c_char, options: *const c_void) -> *mut c_void;
    fn ph_to(name: *const c_char) -> Address;
    fn ph_request(agent: *mut c_void, to: Address, data: *const u8, bytes: usize, ms: c_int,
                  answer: *mut *const Message) -> c_int;
}
fn main() { unsafe {
    let (router, name) = (CString::new(args().nth(1).unwrap()).unwrap(), CString::new("greet/hello").unwrap());
    let (agent, mut answer) = (ph_open(router.as_ptr(), null()), null());
    assert!(!agent.is_null() && ph_request(agent, ph_to(name.as_ptr()), b"Ada".as_ptr(), 3, 2000, &mut answer) == 0);
    println!("{}", String::from_utf8_lossy(from_raw_parts((*answer).data, (*answer).bytes)).escape_debug());
}}
