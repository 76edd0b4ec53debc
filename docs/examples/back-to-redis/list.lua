-- Lists every key as a line: database, key, digest of the value, and expiry time or -1, separated by tabs.
-- Keys and hash fields that expire before ARGV[1], in Unix milliseconds, are left out.
-- It blocks the server until it ends, so compare.sh runs it only on a temporary one.
local horizon = tonumber(ARGV[1])
local hasFieldTTLs = redis.call('COMMAND', 'INFO', 'HPEXPIRETIME')[1]

local function lasts(expiry)
	return expiry == -1 or expiry >= horizon
end

-- digest hashes a string, a number or a nested list of them.
local function digest(value)
	if type(value) ~= 'table' then
		return redis.sha1hex(tostring(value))
	end
	local parts = {}
	for i, element in ipairs(value) do
		parts[i] = digest(element)
	end
	return redis.sha1hex(table.concat(parts))
end

-- A reader returns a value in a form that does not depend on its encoding, or nil if nothing of it lasts.
local readers = {}

function readers.string(key)
	return redis.call('GET', key)
end

function readers.list(key)
	return redis.call('LRANGE', key, 0, -1)
end

function readers.set(key)
	local members = redis.call('SMEMBERS', key)
	table.sort(members)
	return members
end

function readers.zset(key)
	return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
end

function readers.hash(key)
	local fields = {}
	local flat = redis.call('HGETALL', key)
	for i = 1, #flat, 2 do
		local expiry = hasFieldTTLs and redis.call('HPEXPIRETIME', key, 'FIELDS', 1, flat[i])[1] or -1
		if lasts(expiry) then
			table.insert(fields, digest({flat[i], flat[i + 1], expiry}))
		end
	end
	table.sort(fields)
	return #fields > 0 and fields or nil
end

function readers.stream(key)
	return redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0)
end

local function quote(key)
	return '"' .. key:gsub('[%c"\\\127-\255]', function(c) return string.format('\\x%02x', c:byte()) end) .. '"'
end

local lines = {}
for db = 0, 15 do
	redis.call('SELECT', db)
	for _, key in ipairs(redis.call('KEYS', '*')) do
		local expiry = redis.call('PEXPIRETIME', key)
		local kind = redis.call('TYPE', key).ok
		local value = lasts(expiry) and readers[kind](key)
		if value then
			table.insert(lines, string.format('%d\t%s\t%s:%s\t%.0f', db, quote(key), kind, digest(value), expiry))
		end
	end
end
return lines
