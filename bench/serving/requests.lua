-- The requests of bench/serve.py, for wrk. Arguments: a body, the number of keys, a number for the run, and maybe tokens.
-- In the body, {key} becomes a random key and {id} a text that no other request has.
local body, keys, run, sent, tokens

function init(arguments)
  body, keys, run, sent = arguments[1], tonumber(arguments[2]), arguments[3], 0
  tokens = { unpack(arguments, 4) }
  math.randomseed(tonumber(run))
end

function request()
  sent = sent + 1
  local text = body:gsub("{key}", math.random(keys) - 1):gsub("{id}", run .. "-" .. sent)
  if #tokens > 0 then
    wrk.headers["Authorization"] = "Bearer " .. tokens[math.random(#tokens)]
  end
  return wrk.format("POST", nil, nil, (text))
end

function done(summary, latency)
  local errors = summary.errors
  local failed = errors.connect + errors.read + errors.write + errors.status + errors.timeout
  print(summary.requests, summary.duration, failed, latency:percentile(50), latency:percentile(99))
end
