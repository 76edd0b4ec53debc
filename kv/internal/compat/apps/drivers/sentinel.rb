# Runs redis-rb or Sidekiq through Sentinels. See ../sentinel_test.go for the protocol. The worker process loads this file too.
ENV["SENTINEL_PORT"] = ARGV[1] if $PROGRAM_NAME == __FILE__
require_relative "sidekiq"

SENTINELS = ENV["SENTINELS"].split.map do |host|
  { host: host, port: ENV["SENTINEL_PORT"].to_i, password: ENV["SENTINEL_PASSWORD"] }
end
OPTIONS = { url: "redis://mymaster", password: ENV["PASSWORD"], sentinels: SENTINELS, connect_timeout: 1, read_timeout: 4 }.freeze
Sidekiq.redis = OPTIONS.dup

def repeat_until_served
  yield
rescue Redis::BaseError, Errno::ECONNRESET => e # redis-rb does not wrap a reset that arrives while it connects
  puts e.message
  sleep 0.05
  retry
end

def repeat_steps
  steps = 0
  until IO.select([$stdin], nil, nil, 0.01)
    yield steps
    steps += 1
    puts "step"
    $stdout.flush
  end
  steps
end

case ARGV[0]
when "sentinel-redis-rb"
  client = Redis.new(OPTIONS.dup)
  writes = repeat_steps { |i| repeat_until_served { client.set(i, i) } }
  raise "a write is lost" unless client.dbsize == writes
when "sentinel-sidekiq"
  worker = spawn("sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", "2", in: File::NULL, out: :err)
  wait_until("the worker sends heartbeats") { Sidekiq::ProcessSet.new.size == 1 }
  # A step ends when its job is done, so the pause includes the worker's failover.
  jobs = repeat_steps do |i|
    sleep 0.2 # The fault begins here. Sidekiq loses a job if the fault drops the reply that carries it.
    repeat_until_served { Job.perform_async(i) }
    wait_until("job #{i} is done") { repeat_until_served { Sidekiq.redis { |redis| redis.sismember("done", i) } } }
  end
  raise "a write is lost" unless Sidekiq.redis { |redis| redis.scard("done") } == jobs

  Process.kill("TERM", worker)
  exit Process.wait2(worker).last.success?
end
