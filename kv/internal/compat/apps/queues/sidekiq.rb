#!/usr/bin/env ruby
# Adds and processes empty Sidekiq jobs for make queues. `understudy help bench workloads` describes the protocol of a driver.
# The worker process loads this file too.
if $PROGRAM_NAME == __FILE__
  ENV["REDIS_URL"] = "redis://127.0.0.1:#{ARGV[0]}"
  ENV["RAILS_MAX_THREADS"] = ARGV[1] # the number of worker threads, and of the producers' connections
end
require "set"
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true
Sidekiq.logger = Sidekiq::Logger.new($stderr, level: Logger::WARN)
$stdout.sync = true

WARM_UP_JOBS = 1000

# A job sends no command. The worker prints a line when it has run the expected total.
class Job
  include Sidekiq::Worker

  LOCK = Mutex.new
  COMPLETED = Set.new

  def perform(total)
    LOCK.synchronize { puts "completed" if COMPLETED.add(jid).size == total }
  end
end

def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

# Adds jobs, waits until the worker has run the total, and returns the seconds that each call of perform_async took.
def run(worker, concurrency, count, total)
  producers = (0...count).group_by { |i| i % concurrency }.values.map do |share|
    Thread.new do
      share.map do
        sent = now
        Job.perform_async(total)
        now - sent
      end
    end
  end
  latencies = producers.flat_map(&:value)
  raise "the worker did not complete all jobs" unless IO.select([worker], nil, nil, 90) && worker.gets == "completed\n"

  latencies
end

if $PROGRAM_NAME == __FILE__
  _, concurrency, jobs = ARGV.map { |word| Integer(word) }
  total = WARM_UP_JOBS + jobs
  worker = IO.popen(["sidekiq", "--require", File.expand_path(__FILE__)], in: File::NULL)
  begin
    run(worker, concurrency, WARM_UP_JOBS, WARM_UP_JOBS)
    puts "ready"
    $stdin.read

    began = now
    latencies = run(worker, concurrency, jobs, total)
    seconds = now - began
  ensure
    Process.kill("TERM", worker.pid)
    worker.close
  end

  stats = Sidekiq::Stats.new
  counts = [stats.processed, stats.failed, stats.enqueued]
  raise "processed, failed and enqueued jobs are #{counts}, of #{total}" unless counts == [total, 0, 0]

  puts JSON.generate(seconds: seconds, latencies: latencies)
end
