# Keeps a Sidekiq worker busy through Sentinels. See ../jobs_test.go for the protocol. The worker process loads this file too.
ENV["SENTINEL_PORT"] = ARGV[0] if $PROGRAM_NAME == __FILE__
require_relative "sentinel"
require "sidekiq/fetch"

BACKLOG = 200

def record(event, number) = File.write(ENV["JOB_LOG"], "#{event} #{number}\n", mode: "a")

# Only observes what BRPOP has returned to the library.
module RecordedFetch
  def retrieve_work = super.tap { |work| record("received", JSON.parse(work.job)["args"][0]) if work }
end
Sidekiq::BasicFetch.prepend(RecordedFetch)

class RecordedJob
  include Sidekiq::Worker

  def perform(number)
    record("ran", number)
    sleep 0.05
  end
end

if $PROGRAM_NAME == __FILE__
  worker = spawn("sidekiq", "--require", File.expand_path(__FILE__), "--concurrency", "10", in: File::NULL, out: File::NULL)
  number = 0
  until IO.select([$stdin], nil, nil, 0.2)
    begin
      (BACKLOG - Sidekiq::Queue.new.size).times do
        number += 1
        RecordedJob.perform_async(number)
        record("pushed", number)
      end
    rescue Redis::BaseError, SystemCallError
      next
    end
  end
  wait_until("the queue is empty") { repeat_until_served { Sidekiq::Queue.new.size.zero? } }
  sleep 2
  Process.kill("TERM", worker)
  Process.wait(worker)
end
