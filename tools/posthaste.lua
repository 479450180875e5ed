-- SPDX-License-Identifier: BSD-3-Clause
-- Wireshark dissector of Posthaste's wire format version 1 (routing/wire-format.md).
--
--   tshark -X lua_script:tools/posthaste.lua -r capture.pcap -Y posthaste
--
-- Recognizes frames on any UDP port. If Wireshark gives that port to another protocol, use
-- "Decode As", or -d udp.port==N,posthaste.

local posthaste = Proto("posthaste", "Posthaste")

local kMagic = 0x5048
local kVersion = 1
local kHeaderBytesMin = 64
local kPort = 4747
local kNamespace = "971377dbe540595a95652be427ee1e9c"  -- of the ids of capabilities

local types = {
    [1] = "message", [16] = "register", [17] = "heartbeat", [18] = "deregister", [19] = "query",
    [20] = "query-reply", [21] = "ack", [22] = "error", [23] = "hello", [24] = "cookie",
    [25] = "path-test", [26] = "path-reply", [27] = "detour-message", [28] = "detour-error",
    [29] = "stats-report",
}
-- The types that frames on a detour stand for. They have a label in place of the payload length.
local detoured = { [27] = 1, [28] = 22 }
local addressings = { [0] = "agent", [1] = "capability-any", [2] = "capability-all" }
local strategies = { [0] = "sticky", [1] = "priority", [2] = "weighted", [3] = "least-loaded" }
local priorities = { [1] = "low", [5] = "normal", [8] = "high", [10] = "critical" }
local errors = {
    [1] = "unknown-agent", [2] = "unknown-capability", [3] = "no-available-provider",
    [4] = "hop-limit", [5] = "lifetime", [6] = "malformed", [7] = "unauthorised",
    [8] = "rate-limited", [9] = "draining", [10] = "overloaded", [11] = "too-large",
    [12] = "bad-version", [13] = "superseded", [14] = "conflict", [15] = "redirected",
    [16] = "forbidden",
}
local tlv_types = {
    [0] = "padding", [1] = "capability-name", [2] = "fragment", [3] = "trace-context",
    [4] = "auth-tag", [5] = "error", [6] = "redirect-endpoint", [7] = "order", [8] = "part",
    [9] = "limit", [10] = "router-address", [11] = "detour-offer",
    [12] = "struck", [13] = "begin-again", [14] = "policy-age",
    [15] = "about-agent", [16] = "tenant", [17] = "path-proof",
    [32] = "agent-name", [35] = "load", [36] = "capability", [37] = "pattern", [38] = "provider",
    [39] = "cursor", [40] = "query-flags",
    [33] = "lease-ms", [34] = "agent-state", [41] = "session", [42] = "adds", [43] = "public-key",
    [44] = "cookie", [45] = "exchange-key", [46] = "token", [47] = "signature", [48] = "since",
    [49] = "router-condition", [50] = "heartbeat-ms", [51] = "retry-ms", [52] = "age-ms",
    [53] = "departure", [54] = "former-providers", [55] = "outages",
    [56] = "stats-token", [57] = "offer-stats", [58] = "drained", [59] = "abandoned-requests",
    [60] = "lead", [61] = "signal", [62] = "incomplete", [63] = "call-age-ms",
    [64] = "piece", [65] = "pacing", [66] = "status", [67] = "progress", [68] = "void",
    [69] = "subscribers-after", [70] = "subscriber", [71] = "announced-offers",
    [75] = "left out", [76] = "subscription", [77] = "rejection", [78] = "for process",
    [255] = "removed",
}
local signals = {
    [1] = "find-slot", [2] = "recall", [3] = "recall-done",
    [17] = "free", [18] = "full", [19] = "closed", [20] = "recalled", [21] = "not-recalled",
}
local states = { [1] = "running", [2] = "draining", [3] = "stopped" }

local f = {
    magic = ProtoField.uint16("posthaste.magic", "Magic", base.HEX),
    version = ProtoField.uint8("posthaste.version", "Version", base.DEC, nil, 0xf0),
    header_bytes = ProtoField.uint16("posthaste.header_bytes", "Header length"),
    type = ProtoField.uint8("posthaste.type", "Type", base.DEC, types),
    detour_label = ProtoField.uint16("posthaste.detour_label", "Detour label", base.HEX),
    kind = ProtoField.string("posthaste.kind", "Kind"),
    capability = ProtoField.string("posthaste.capability", "Capability"),
    request_in = ProtoField.framenum("posthaste.request_in", "Request in", base.NONE,
                                     frametype.REQUEST),
    answer_in = ProtoField.framenum("posthaste.answer_in", "Reply in", base.NONE,
                                    frametype.RESPONSE),
    performative = ProtoField.uint8("posthaste.performative", "Performative"),
    error_code = ProtoField.uint8("posthaste.error_code", "Error code", base.DEC, errors),
    acknowledged = ProtoField.uint8("posthaste.acknowledged", "Acknowledged", base.DEC, types),
    strategy = ProtoField.uint8("posthaste.strategy", "Strategy", base.DEC, strategies, 0xf0),
    addressing = ProtoField.uint8("posthaste.addressing", "Addressing", base.DEC, addressings,
                                  0x0f),
    priority = ProtoField.uint8("posthaste.priority", "Priority", base.DEC, priorities, 0xf0),
    follows_redirect = ProtoField.bool("posthaste.follows_redirect", "Follows a redirect", 8,
                                       nil, 1),
    answers_offer = ProtoField.bool("posthaste.answers_offer", "Answers an offer, or free slot", 8, nil, 2),
    shared = ProtoField.bool("posthaste.shared", "Begins a shared datagram", 8, nil, 4),
    asks_again = ProtoField.bool("posthaste.asks_again", "Retried by the caller", 8, nil, 8),
    padding = ProtoField.bytes("posthaste.padding", "Padding"),
    hop_limit = ProtoField.uint8("posthaste.hop_limit", "Hop limit"),
    flags = ProtoField.uint16("posthaste.flags", "Flags", base.HEX),
    want_error = ProtoField.bool("posthaste.flags.want_error", "Want error", 16, nil, 1),
    trace = ProtoField.bool("posthaste.flags.trace", "Trace", 16, nil, 2),
    relayed = ProtoField.bool("posthaste.flags.relayed", "Relayed", 16, nil, 4),
    redirected = ProtoField.bool("posthaste.flags.redirected", "Redirected", 16, nil, 8),
    fragment = ProtoField.bool("posthaste.flags.fragment", "Fragment", 16, nil, 16),
    packed = ProtoField.bool("posthaste.flags.packed", "Batch (packed)", 16, nil, 32),
    acknowledge = ProtoField.bool("posthaste.flags.acknowledge", "ACK requested", 16, nil, 64),
    report = ProtoField.bool("posthaste.flags.report", "ACK (report)", 16, nil, 128),
    extended = ProtoField.bool("posthaste.flags.extended", "Extended", 16, nil, 256),
    repeated = ProtoField.bool("posthaste.flags.repeated", "Repeated (possible duplicate)", 16, nil, 512),
    probe = ProtoField.bool("posthaste.flags.probe", "Probe", 16, nil, 1024),
    headers = ProtoField.bool("posthaste.flags.headers", "Headers", 16, nil, 2048),
    attempt = ProtoField.uint16("posthaste.flags.attempt", "Attempt", base.DEC, nil, 0x7000),
    part = ProtoField.bool("posthaste.flags.part", "Part", 16, nil, 32768),
    unreachable = ProtoField.bool("posthaste.flags.unreachable", "Unreachable", 16, nil, 512),
    unsettled = ProtoField.bool("posthaste.flags.unsettled", "Unsettled", 16, nil, 1024),
    taken = ProtoField.bool("posthaste.flags.taken", "Taken", 16, nil, 2048),
    complete = ProtoField.bool("posthaste.flags.complete", "Complete list", 16, nil, 32768),
    final = ProtoField.bool("posthaste.flags.final", "Final", 16, nil, 32768),
    offers_sharing = ProtoField.bool("posthaste.flags.offers_sharing", "Offers shared datagrams", 16, nil, 512),
    through_gate = ProtoField.bool("posthaste.flags.through_gate", "Through a gate", 16, nil, 1024),
    trusted_client = ProtoField.bool("posthaste.flags.trusted_client", "Trusted client", 16, nil, 2048),
    new_socket = ProtoField.bool("posthaste.flags.new_socket", "New socket", 16, nil, 32768),
    payload_bytes = ProtoField.uint16("posthaste.payload_bytes", "Payload length"),
    lifetime = ProtoField.uint32("posthaste.lifetime_ms", "Lifetime, ms"),
    destination = ProtoField.guid("posthaste.destination", "Destination"),
    source = ProtoField.guid("posthaste.source", "Source"),
    conversation = ProtoField.uint64("posthaste.conversation", "Conversation", base.HEX),
    message = ProtoField.uint64("posthaste.message", "Message", base.HEX),
    tlv = ProtoField.bytes("posthaste.tlv", "TLV"),
    tlv_type = ProtoField.uint8("posthaste.tlv.type", "Type", base.DEC, tlv_types),
    tlv_text = ProtoField.string("posthaste.tlv.text", "Text"),
    trace_id = ProtoField.bytes("posthaste.tlv.trace_id", "Trace id"),
    parent_id = ProtoField.bytes("posthaste.tlv.parent_id", "Parent id"),
    sampled = ProtoField.bool("posthaste.tlv.sampled", "Sampled", 8, nil, 1),
    run = ProtoField.uint32("posthaste.tlv.run", "Run"),
    number = ProtoField.uint32("posthaste.tlv.number", "Number"),
    floor = ProtoField.uint32("posthaste.tlv.floor", "Floor"),
    request = ProtoField.uint64("posthaste.tlv.request", "Request", base.HEX),
    incarnation = ProtoField.uint32("posthaste.tlv.incarnation", "Incarnation", base.HEX),
    lease = ProtoField.uint32("posthaste.tlv.lease_ms", "Lease, ms"),
    state = ProtoField.uint8("posthaste.tlv.state", "State", base.DEC, states),
    epoch = ProtoField.uint32("posthaste.tlv.epoch", "Epoch"),
    multi = ProtoField.bool("posthaste.tlv.multi_homed", "Multi-homed", 8, nil, 1),
    tag = ProtoField.bytes("posthaste.tlv.tag", "Tag"),
    public_key = ProtoField.bytes("posthaste.tlv.public_key", "Ed25519 public key"),
    cookie = ProtoField.bytes("posthaste.tlv.cookie", "Cookie"),
    exchange_key = ProtoField.bytes("posthaste.tlv.exchange_key", "X25519 public key"),
    secret_id = ProtoField.bytes("posthaste.tlv.secret_id", "Secret id"),
    token_tag = ProtoField.bytes("posthaste.tlv.token_tag", "Token tag"),
    signature = ProtoField.bytes("posthaste.tlv.signature", "Signature"),
    signal = ProtoField.uint8("posthaste.signal.kind", "Signal", base.DEC, signals),
    signal_conversation = ProtoField.uint64("posthaste.signal.conversation", "Conversation",
                                            base.HEX),
    signal_message = ProtoField.uint64("posthaste.signal.message", "Message", base.HEX),
    signal_value = ProtoField.uint32("posthaste.signal.value", "Value"),
    stats_queued = ProtoField.uint32("posthaste.stats.queued", "Queued"),
    stats_running = ProtoField.uint32("posthaste.stats.running", "Running"),
    stats_failed = ProtoField.uint32("posthaste.stats.failed", "Failed"),
    stats_duration = ProtoField.uint64("posthaste.stats.duration_us", "Total duration, us"),
    stats_bucket = ProtoField.uint32("posthaste.stats.bucket", "Completed in duration bucket"),
    stats_offer = ProtoField.string("posthaste.stats.offer", "Offer"),
    feed = ProtoField.uint24("posthaste.feed.id", "Pub/sub stream ID", base.HEX),
    feed_number = ProtoField.uint64("posthaste.feed.number", "Sequence number"),
    offset = ProtoField.uint32("posthaste.feed.offset", "Offset"),
    total = ProtoField.uint32("posthaste.feed.total", "Message length"),
    pause = ProtoField.uint32("posthaste.feed.pause_ms", "Pause, ms"),
    audience = ProtoField.uint16("posthaste.feed.audience", "Audience"),
    beginning = ProtoField.uint64("posthaste.feed.beginning", "Beginning, message"),
    feed_floor = ProtoField.uint64("posthaste.feed.floor", "Floor, message"),
    top = ProtoField.uint64("posthaste.feed.top", "Top, message"),
    stamp = ProtoField.uint32("posthaste.feed.stamp", "Stamp"),
    size = ProtoField.uint16("posthaste.feed.size", "Size"),
    unplaced = ProtoField.bool("posthaste.feed.unplaced", "Unplaced", 8, nil, 1),
    leaves = ProtoField.bool("posthaste.feed.leaves", "Leaves", 8, nil, 2),
    next = ProtoField.uint64("posthaste.feed.next", "Next, message"),
    room = ProtoField.uint16("posthaste.feed.room", "Receive window, frames"),
    offered = ProtoField.uint32("posthaste.feed.offered_ms", "Offered, ms"),
    gap_from = ProtoField.uint64("posthaste.feed.gap_from", "Gap from, message"),
    gap_until = ProtoField.uint64("posthaste.feed.gap_until", "Gap until, message"),
    payload = ProtoField.bytes("posthaste.payload", "Payload"),
}
local field_list = {}
for _, field in pairs(f) do
    field_list[#field_list + 1] = field
end
posthaste.fields = field_list

local unsound = ProtoExpert.new("posthaste.unsound", "Malformed header", expert.group.MALFORMED,
                                expert.severity.ERROR)
posthaste.experts = { unsound }

posthaste.prefs.capabilities = Pref.string(
    "Capabilities", "", "Names, separated by commas, for captures that have only their ids")

local comments = Field.new("frame.comment")

-- What the frames of a capture have told so far.
local names     -- of capabilities, by their id in hexadecimal
local learnt    -- the same names, as keys
local requests  -- {frame, answer, capability}, by caller, conversation and message

-- The five words of the hash (RFC 3174). Wireshark 4.0 offers none to Lua.
local function sha1(text)
    local padded = text .. "\128" .. string.rep("\0", (55 - #text) % 64 + 6) ..
        string.char(math.floor(#text / 32), #text * 8 % 256)
    local hash = { 0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0 }
    for block = 0, #padded - 1, 64 do
        local a, b, c, d, e = hash[1], hash[2], hash[3], hash[4], hash[5]
        local w = {}
        for t = 0, 79 do
            if t < 16 then
                local b1, b2, b3, b4 = padded:byte(block + 4 * t + 1, block + 4 * t + 4)
                w[t] = bit.tobit(((b1 * 256 + b2) * 256 + b3) * 256 + b4)
            else
                w[t] = bit.rol(bit.bxor(w[t - 3], w[t - 8], w[t - 14], w[t - 16]), 1)
            end
            local mixed
            if t < 20 then
                mixed = bit.bor(bit.band(b, c), bit.band(bit.bnot(b), d)) + 0x5a827999
            elseif t >= 40 and t < 60 then
                mixed = bit.bor(bit.band(b, c), bit.band(b, d), bit.band(c, d)) + 0x8f1bbcdc
            else
                mixed = bit.bxor(b, c, d) + (t < 40 and 0x6ed9eba1 or 0xca62c1d6)
            end
            a, b, c, d, e = bit.tobit(bit.rol(a, 5) + mixed + e + w[t]), a, bit.rol(b, 30), c, d
        end
        for i, word in ipairs({ a, b, c, d, e }) do
            hash[i] = bit.tobit(hash[i] + word)
        end
    end
    return hash
end

-- Notes the id of a capability's name, a UUID of version 5. Returns nil for other text.
local function learn(name)
    if #name > 100 or not name:find("^[a-z0-9][a-z0-9_./:-]*$") then
        return nil
    end
    if not learnt[name] then
        local hash = sha1(Struct.fromhex(kNamespace) .. name)
        hash[2] = bit.bor(bit.band(hash[2], 0xffff0fff), 0x5000)
        hash[3] = bit.bor(bit.band(hash[3], 0x3fffffff), 0x80000000)
        names[bit.tohex(hash[1]) .. bit.tohex(hash[2]) .. bit.tohex(hash[3]) ..
              bit.tohex(hash[4])] = name
        learnt[name] = true
    end
    return name
end

function posthaste.init()
    names, learnt, requests = {}, {}, {}
    for name in posthaste.prefs.capabilities:gmatch("[^, ]+") do
        learn(name)
    end
end

local function hex(range)
    return range:bytes():tohex(true)
end

-- TLVs whose value is one field.
local whole_values = {
    [4] = f.tag, [43] = f.public_key, [44] = f.cookie, [45] = f.exchange_key, [47] = f.signature,
}

-- The TLVs of routing/pubsub-protocol.md: their least length, and {field, offset, length} of each
-- part. Of a position only the number of the message is shown.
local feed_values = {
    [64] = { 8, { f.offset, 0, 4 }, { f.total, 4, 4 } },
    [65] = { 6, { f.pause, 0, 4 }, { f.audience, 4, 2 } },
    [66] = { 30, { f.beginning, 0, 5 }, { f.feed_floor, 8, 5 }, { f.top, 16, 5 },
             { f.stamp, 24, 4 }, { f.size, 28, 2 } },
    [67] = { 21, { f.unplaced, 0, 1 }, { f.leaves, 0, 1 }, { f.next, 1, 5 }, { f.room, 9, 2 },
             { f.offered, 11, 4 }, { f.stamp, 15, 4 }, { f.size, 19, 2 } },
}

local function add_offer_stats(value, branch)
    branch:add(f.stats_offer, value(53))
    branch:add(f.stats_queued, value(1, 4))
    branch:add(f.stats_running, value(5, 4))
    branch:add(f.stats_failed, value(9, 4))
    branch:add(f.stats_duration, value(13, 8))
    for at = 21, 49, 4 do
        branch:add(f.stats_bucket, value(at, 4))
    end
end

local function add_feed_value(kind, value, branch)
    for i = 2, #feed_values[kind] do
        local part = feed_values[kind][i]
        branch:add(part[1], value(part[2], part[3]))
    end
    for at = 21, kind == 67 and value:len() - 16 or 0, 16 do
        branch:add(f.gap_from, value(at, 5))
        branch:add(f.gap_until, value(at + 8, 5))
    end
end

-- Collects in `told` what the summary needs: capabilities, fragment, request.
local function add_tlvs(bytes, tree, told)
    local at = 0
    while at < bytes:len() and bytes(at, 1):uint() ~= 0 do
        local length = at + 1 < bytes:len() and bytes(at + 1, 1):uint()
        if not length or at + 2 + length > bytes:len() then
            tree:add_proto_expert_info(unsound, "A TLV runs past the end")
            return
        end
        local kind = bytes(at, 1):uint()
        local branch = tree:add(f.tlv, bytes(at, 2 + length))
        branch:set_text("TLV " .. (tlv_types[kind] or tostring(kind)))
        branch:add(f.tlv_type, bytes(at, 1))
        if length > 0 then
            local value = bytes(at + 2, length)
            if kind == 1 or kind == 36 and length > 4 then
                local name = kind == 1 and value or value(4)
                branch:add(f.tlv_text, name, name:string(ENC_UTF_8))
                told.capabilities[#told.capabilities + 1] = learn(name:raw())
            elseif kind == 32 then
                branch:add(f.tlv_text, value, value:string(ENC_UTF_8))
            elseif kind == 2 and length == 4 then
                told.fragment = string.format("%d of %d", value(0, 2):uint() + 1,
                                              value(2, 2):uint())
            elseif kind == 3 and length >= 29 then
                branch:add(f.trace_id, value(2, 16))
                branch:add(f.parent_id, value(19, 8))
                branch:add(f.sampled, value(28, 1))
            elseif kind == 7 and length >= 12 then
                branch:add(f.run, value(0, 4))
                branch:add(f.number, value(4, 4))
                branch:add(f.floor, value(8, 4))
            elseif kind == 8 and length >= 12 then
                told.request = hex(value(0, 8))
                branch:add(f.request, value(0, 8))
                branch:add(f.incarnation, value(8, 4))
            elseif kind == 33 and length == 4 then
                branch:add(f.lease, value)
            elseif kind == 34 and length == 1 then
                branch:add(f.state, value)
            elseif kind == 41 and length == 5 then
                branch:add(f.epoch, value(0, 4))
                branch:add(f.multi, value(4, 1))
            elseif kind == 5 and length > 1 then
                branch:add(f.tlv_text, value(1), value(1):string(ENC_UTF_8))
            elseif kind == 46 and length == 24 then
                branch:add(f.secret_id, value(0, 8))
                branch:add(f.token_tag, value(8, 16))
            elseif kind == 57 and length > 53 then
                add_offer_stats(value, branch)
            elseif kind == 61 and length >= 21 then
                branch:add(f.signal, value(0, 1))
                branch:add(f.signal_conversation, value(1, 8))
                branch:add(f.signal_message, value(9, 8))
                branch:add(f.signal_value, value(17, 4))
            elseif feed_values[kind] and length >= feed_values[kind][1] then
                add_feed_value(kind, value, branch)
            elseif whole_values[kind] then
                branch:add(whole_values[kind], value)
            end
        end
        at = at + 2 + length
    end
end

-- The bits above "extended" have other meanings in registers, query replies and errors.
local message_flags = { "repeated", "probe", "headers", "attempt", "part" }
local answer_flags = { "unreachable", "unsettled", "taken", "attempt", "final" }
local register_flags = { "offers_sharing", "through_gate", "trusted_client", "new_socket" }
local flags_by_kind = { [16] = register_flags, [20] = answer_flags, [22] = answer_flags }

local function add_fixed(buffer, tree, kind)
    tree:add(f.magic, buffer(0, 2))
    tree:add(f.version, buffer(2, 1))
    tree:add(f.header_bytes, buffer(2, 1), bit.band(buffer(2, 1):uint(), 0x0f) * 16)
    tree:add(f.type, buffer(3, 1))
    local meaning = kind == 22 and f.error_code or kind == 21 and f.acknowledged or f.performative
    tree:add(meaning, buffer(4, 1))
    tree:add(f.strategy, buffer(5, 1))
    tree:add(f.addressing, buffer(5, 1))
    tree:add(f.priority, buffer(6, 1))
    for i, field in ipairs({ f.follows_redirect, f.answers_offer, f.shared, f.asks_again }) do
        if bit.band(buffer(6, 1):uint(), bit.lshift(1, i - 1)) ~= 0 then
            tree:add(field, buffer(6, 1))
        end
    end
    tree:add(f.hop_limit, buffer(7, 1))
    local flags = tree:add(f.flags, buffer(8, 2))
    for _, name in ipairs({ "want_error", "trace", "relayed", "redirected", "fragment",
        "packed", "acknowledge", "report", "extended" }) do
        flags:add(f[name], buffer(8, 2))
    end
    for _, name in ipairs(flags_by_kind[kind] or message_flags) do
        flags:add(kind == 20 and name == "final" and f.complete or f[name], buffer(8, 2))
    end
    tree:add(detoured[buffer(3, 1):uint()] and f.detour_label or f.payload_bytes, buffer(10, 2))
    tree:add(f.lifetime, buffer(12, 4))
    tree:add(f.destination, buffer(16, 16))
    tree:add(f.source, buffer(32, 16))
    tree:add(f.conversation, buffer(48, 8))
    tree:add(f.message, buffer(56, 8))
end

-- The kinds of routing/agent-protocol.md.
local function message_kind(buffer)
    local function has(flags)
        return bit.band(buffer(8, 2):uint(), flags) == flags
    end
    local by_performative = {
        [0x13] = "request", [0x07] = "failure", [0x08] = has(256 + 32768) and "part" or "answer",
    }
    return has(128) and "report" or has(256 + 1024) and "probe" or has(32) and "pack" or
        by_performative[buffer(4, 1):uint()] or "message"
end

-- Links a request and its answers. Returns the capability of the request.
local function link(buffer, packet, tree, kind, told, capability)
    local is_request = kind == "request"
    if not (is_request or kind == "answer" or kind == "failure" or kind == "part") then
        return capability
    end
    local key = hex(buffer(is_request and 32 or 16, 16)) .. hex(buffer(48, 8)) ..
        (kind == "part" and told.request or hex(buffer(56, 8)))
    local request = requests[key]
    if is_request then
        request = request or { frame = packet.number }
        request.capability = request.capability or capability
        requests[key] = request
        if request.answer then
            tree:add(f.answer_in, request.answer):set_generated()
        end
    elseif request then
        request.answer = request.answer or packet.number
        tree:add(f.request_in, request.frame):set_generated()
    end
    return capability or request and request.capability
end

local function message_summary(buffer, packet, tree, told)
    local kind = message_kind(buffer)
    tree:add(f.kind, buffer(4, 1), kind):set_generated()
    local addressing = bit.band(buffer(5, 1):uint(), 0x0f)
    local capability = told.capabilities[1]
    if addressing ~= 0 then
        -- posthastectl capture adds this comment.
        for _, comment in ipairs({ comments() }) do
            learn(comment.value:match("^capability (.*)$") or "")
        end
        capability = names[hex(buffer(16, 16))] or capability
    end
    capability = link(buffer, packet, tree, kind, told, capability)
    if capability then
        tree:add(f.capability, capability):set_generated()
    end
    local summary = kind
    local flags = buffer(8, 2):uint()
    if bit.band(flags, 64 + 256 + 32768) == 256 + 32768 then  -- of a feed
        tree:add(f.feed, buffer(56, 3))
        tree:add(f.feed_number, buffer(59, 5))
    end
    if addressing ~= 0 then
        summary = kind .. (addressing == 2 and " to all providers of " or " to ") ..
            (capability or "capability " .. hex(buffer(16, 4)) .. "...")
    elseif capability then
        summary = kind .. " for " .. capability
    end
    return summary .. (told.fragment and ", fragment " .. told.fragment or "")
end

local function control_summary(buffer, tree, kind, told)
    local summary = types[kind] or ("type " .. kind)
    local meaning = buffer(4, 1):uint()
    if kind == 22 then
        return summary .. " " .. (errors[meaning] or meaning)
    elseif kind == 21 and types[meaning] then
        return summary .. " of " .. types[meaning]
    end
    for i, name in ipairs(told.capabilities) do
        tree:add(f.capability, name):set_generated()
        summary = summary .. (i > 1 and ", " or " ") .. name
    end
    return summary
end

local function begins_frame(buffer, at)
    return buffer:len() >= at + kHeaderBytesMin and buffer(at, 2):uint() == kMagic
end

-- Returns its summary. `wire_bytes` includes what the snap length has cut off.
local function add_frame(buffer, packet, root, wire_bytes)
    local on_detour = detoured[buffer(3, 1):uint()]
    local kind = on_detour or buffer(3, 1):uint()
    local tree = root:add(posthaste, buffer())
    add_fixed(buffer, tree, kind)
    local header_bytes = bit.band(buffer(2, 1):uint(), 0x0f) * 16
    local payload_bytes = on_detour and math.max(0, wire_bytes - header_bytes) or
        buffer(10, 2):uint()
    local told = { capabilities = {} }
    if header_bytes < kHeaderBytesMin or header_bytes + payload_bytes ~= wire_bytes then
        tree:add_proto_expert_info(unsound, "Lengths disagree with UDP")
    elseif header_bytes <= buffer:len() then  -- a capture may have only the start of the frame
        if header_bytes > kHeaderBytesMin then
            add_tlvs(buffer(kHeaderBytesMin, header_bytes - kHeaderBytesMin), tree, told)
        end
        if buffer:len() > header_bytes then
            local payload = buffer(header_bytes)
            local branch = tree:add(f.payload, payload)
            if (kind >= 16 and kind < 25 or kind == 29) and payload:len() == payload_bytes then
                add_tlvs(payload, branch, told)
            end
        end
    end
    local summary = kind == 1 and message_summary(buffer, packet, tree, told) or
        control_summary(buffer, tree, kind, told)
    return summary .. (on_detour and ", on a detour" or "")
end

local function frame_bytes(buffer, at)
    local bytes = bit.band(buffer(at + 2, 1):uint(), 0x0f) * 16 + buffer(at + 10, 2):uint()
    return math.max(bytes, kHeaderBytesMin)
end

-- Whether there is room for a header at this offset, but the snap length has cut it off.
local function is_cut_off(buffer, at)
    return buffer:len() < at + kHeaderBytesMin and buffer:reported_len() >= at + kHeaderBytesMin
end

-- A capture on the sending host, or after GRO, shows a whole GSO batch as one datagram.
local function is_gso_batch(buffer)
    local second = frame_bytes(buffer, 0)
    return not detoured[buffer(3, 1):uint()] and
        (begins_frame(buffer, second) or is_cut_off(buffer, second))
end

-- The frames of a shared datagram or a GSO batch.
local function add_frames(buffer, packet, root)
    local summaries, at = {}, 0
    while begins_frame(buffer, at) do
        local bytes = math.min(frame_bytes(buffer, at), buffer:reported_len() - at)
        local from = at
        at = math.min(at + bytes, buffer:len())
        table.insert(summaries, add_frame(buffer(from, at - from):tvb(), packet, root, bytes))
        from = at
        while at < buffer:len() and buffer(at, 1):uint() == 0 do
            at = at + 1
        end
        if at > from then
            root:add(f.padding, buffer(from, at - from))
        end
    end
    if at < buffer:len() and not is_cut_off(buffer, at) then
        root:add(posthaste, buffer(at)):add_proto_expert_info(unsound, "Lengths disagree with UDP")
    end
    return table.concat(summaries, "; ")
end

local function dissect(buffer, packet, root)
    if not begins_frame(buffer, 0) then
        return 0
    end
    packet.cols.protocol = "Posthaste"
    local is_shared = bit.band(buffer(6, 1):uint(), 4) ~= 0
    packet.cols.info = (is_shared or is_gso_batch(buffer)) and add_frames(buffer, packet, root) or
        add_frame(buffer, packet, root, buffer:reported_len())
    return buffer:len()
end

posthaste.dissector = dissect
DissectorTable.get("udp.port"):add(kPort, posthaste)

-- Two bytes of magic alone would claim one datagram in 65,536 of other protocols.
posthaste:register_heuristic("udp", function(buffer, packet, root)
    return begins_frame(buffer, 0) and buffer(2, 1):bitfield(0, 4) == kVersion and
        types[buffer(3, 1):uint()] ~= nil and dissect(buffer, packet, root) > 0
end)
