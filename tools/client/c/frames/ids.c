/* SPDX-License-Identifier: BSD-3-Clause */
/* Ids as UUIDs. SHA-1 only turns names into ids here; it protects nothing. */
#include "frames/ids.h"

enum { SHA1_BLOCK = 64, SHA1_WORDS = 5, SHA1_ROUNDS = 80, SHA1_TRAILER = 1 + 8 };

static const char kDigits[] = "0123456789abcdef";

ph_id id_of_version(unsigned version, const uint8_t* bytes) {
    ph_id id;
    memcpy(id.bytes, bytes, sizeof id.bytes);
    id.bytes[6] = (uint8_t)((id.bytes[6] & 0x0f) | version << 4);
    id.bytes[8] = (uint8_t)((id.bytes[8] & 0x3f) | 0x80);
    return id;
}

static uint32_t rotate_left(uint32_t word, unsigned bits) {
    return word << bits | word >> (32 - bits);
}

/* FIPS 180-4, section 6.1.3. */
static void sha1_block(uint32_t hash[SHA1_WORDS], const uint8_t* block) {
    uint32_t w[16], a = hash[0], b = hash[1], c = hash[2], d = hash[3], e = hash[4];
#pragma GCC unroll 80 /* for speed: ph_to() hashes a name, and may be called for each message */
    for (size_t t = 0; t < SHA1_ROUNDS; ++t) {
        w[t % 16] =
            t < 16
                ? read32(block + 4 * t)
                : rotate_left(w[(t + 13) % 16] ^ w[(t + 8) % 16] ^ w[(t + 2) % 16] ^ w[t % 16], 1);
        const uint32_t mixed = t < 20   ? ((b & c) ^ (~b & d)) + 0x5a827999
                               : t < 40 ? (b ^ c ^ d) + 0x6ed9eba1
                               : t < 60 ? ((b & c) ^ (b & d) ^ (c & d)) + 0x8f1bbcdc
                                        : (b ^ c ^ d) + 0xca62c1d6;
        const uint32_t next = rotate_left(a, 5) + mixed + e + w[t % 16];
        e = d;
        d = c;
        c = rotate_left(b, 30);
        b = a;
        a = next;
    }
    const uint32_t added[SHA1_WORDS] = {a, b, c, d, e};
    for (size_t i = 0; i < SHA1_WORDS; ++i) {
        hash[i] += added[i];
    }
}

/* The version 5 UUID of a name in a namespace. */
static ph_id id_of_name(const ph_id* space, const void* name, size_t bytes) {
    uint32_t hash[SHA1_WORDS] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
    uint8_t block[2 * SHA1_BLOCK]; /* the padding and length may need a second block */
    uint8_t* at = write_bytes(block, space, sizeof *space);
    const uint8_t* rest = name;
    size_t left = bytes;
    for (size_t room = SHA1_BLOCK - sizeof *space; left >= room; room = SHA1_BLOCK) {
        memcpy(at, rest, room);
        sha1_block(hash, block);
        rest += room;
        left -= room;
        at = block;
    }
    at = write_bytes(at, rest, left);
    uint8_t* const end =
        block + (at - block <= SHA1_BLOCK - SHA1_TRAILER ? SHA1_BLOCK : sizeof block);
    memset(at, 0, (size_t)(end - at));
    *at = 0x80;
    write64(end - 8, (uint64_t)(sizeof *space + bytes) * 8);
    for (at = block; at < end; at += SHA1_BLOCK) {
        sha1_block(hash, at);
    }
    uint8_t digest[sizeof hash];
    for (size_t i = 0; i < SHA1_WORDS; ++i) {
        write32(digest + 4 * i, hash[i]);
    }
    return id_of_version(5, digest);
}

ph_id capability_id(const char* name, size_t length) {
    ph_id space;
    write64(write64(space.bytes, 0x971377dbe540595a), 0x95652be427ee1e9c);
    return id_of_name(&space, name, length);
}

static bool follows_hyphen(size_t byte) {
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

/* The value of a hexadecimal digit, or -1 for any other character. */
static int digit_value(char digit) {
    const int letter = digit | ('a' - 'A');
    if (digit >= '0' && digit <= '9') {
        return digit - '0';
    }
    return letter >= 'a' && letter <= 'f' ? letter - 'a' + 10 : -1;
}

uint64_t conversation_of(const ph_id* secret, const char* name, size_t bytes) {
    const ph_id id = id_of_name(secret, name, bytes);
    return max_u64(1, read64(id.bytes) ^ read64(id.bytes + 8));
}

bool id_from_text(ph_id* id, const char* text) {
    for (size_t i = 0; i < sizeof id->bytes; ++i, text += 2) {
        if (follows_hyphen(i) && *text++ != '-') {
            return false;
        }
        const int high = digit_value(text[0]), low = high < 0 ? -1 : digit_value(text[1]);
        if (low < 0) {
            return false;
        }
        id->bytes[i] = (uint8_t)(high * 16 + low);
    }
    return *text == 0;
}

void id_to_text(const ph_id* id, char text[ID_TEXT_BYTES]) {
    for (size_t i = 0; i < sizeof id->bytes; ++i) {
        if (follows_hyphen(i)) {
            *text++ = '-';
        }
        *text++ = kDigits[id->bytes[i] >> 4];
        *text++ = kDigits[id->bytes[i] & 15];
    }
    *text = 0;
}
