-- The requests of bench/serve.py, for wrk. Arguments: a body, the number of keys, a number for the run, the path and the body of
-- a request that follows each answer (or two empty texts), and maybe tokens.
-- In a body, {key} becomes a random key and {id} a random text that no other request has.
local body, keys, run, next_path, next_body, tokens
local sent = 0
-- wrk does not say which connection asks. So the keys wait in a queue: from `followed` on they have had no second request, and
-- from `answered` on no answer.
local queue, followed, answered, asked = {}, 0, 0, 0

function init(arguments)
  body, keys, run, next_path, next_body = arguments[1], tonumber(arguments[2]), arguments[3], arguments[4], arguments[5]
  tokens = { unpack(arguments, 6) }
  math.randomseed(tonumber(run))
  if next_path == "" then
    -- Without it, wrk does not keep the answers.
    response = nil
  end
end

function request()
  local path, text, key = nil, body, math.random(keys) - 1
  if followed < answered then
    path, text, key = next_path, next_body, queue[followed]
    queue[followed], followed = nil, followed + 1
  elseif next_path ~= "" then
    queue[asked], asked = key, asked + 1
  end
  sent = sent + 1
  text = text:gsub("{key}", key):gsub("{id}", string.format("%08x-%s-%d", math.random(2 ^ 31 - 1), run, sent))
  if #tokens > 0 then
    wrk.headers["Authorization"] = "Bearer " .. tokens[math.random(#tokens)]
  end
  return wrk.format("POST", path, nil, text)
end

function response(_, _, text)
  if text:find('"rows"', 1, true) then
    answered = answered + 1
  end
end

function done(summary, latency)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  print(summary.requests, summary.duration, failed, latency:percentile(50), latency:percentile(99))
end
